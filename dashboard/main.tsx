/** The page of `belt dashboard`. The server is in `src/operations/dashboard/`. */
import './styles/colors.css';
import './styles/base.css';
import './styles/parts.css';
import './styles/views.css';
import { render, type VNode } from 'preact';
import { useEffect } from 'preact/hooks';

import { Command } from './components/basics.tsx';
import { Header } from './components/header.tsx';
import { signIn } from './data/api.ts';
import { type Cluster, ClusterContext, type Connection, useLiveCluster } from './data/cluster.ts';
import { type Route, useRoute } from './route.ts';
import { applyTheme } from './theme.ts';
import { ApplicationPage } from './views/application.tsx';
import { JournalPage } from './views/journal.tsx';
import { NodePage, NodesPage } from './views/nodes.tsx';
import { OverviewPage } from './views/overview.tsx';
import { ServicePage, ServicesPage } from './views/services.tsx';
import { DataPage } from './views/data.tsx';
import { StacksPage } from './views/stacks.tsx';
import { useScrollPosition } from './view-state.ts';

const OFFLINE: Readonly<Record<Connection, string | null>> = {
  live: null,
  disconnected: 'Disconnected from belt dashboard. Check that the command is still running.',
  unauthorized: 'This page requires a valid token. Open the URL that belt dashboard printed.',
};

function View({ view, name, params }: Route): VNode {
  if (view === 'nodes') return name === null ? <NodesPage params={params} /> : <NodePage key={name} name={name} />;
  if (view === 'services')
    return name === null ? <ServicesPage params={params} /> : <ServicePage key={name} name={name} params={params} />;
  if (view === 'stacks')
    return name === null ? <StacksPage params={params} /> : <ApplicationPage key={name} name={name} />;
  if (view === 'data') return <DataPage params={params} />;
  return view === 'journal' ? <JournalPage params={params} /> : <OverviewPage />;
}

/** Every view reports a lost connection, and the other views repeat a critical state of the overview. */
function Banner({ cluster: { connection, overview }, view }: { cluster: Cluster; view: string }): VNode | null {
  const isCritical = view !== '' && overview.health.severity === 'critical';
  if (connection === 'live' && !isCritical) return null;
  return (
    <p class="banner" role="alert">
      {OFFLINE[connection] ?? <a href="#/">{overview.health.sentence}</a>}
    </p>
  );
}

/** The tab's title and icon show the cluster's health, also in the background. */
function useTab(cluster: Cluster | null): void {
  const isLive = cluster?.connection === 'live';
  const problems = cluster?.overview.problems.filter(({ severity }) => severity !== 'notice').length;
  const prefix = !isLive ? '(offline) ' : problems ? `(${problems}) ` : '';
  const title = cluster === null ? 'belt' : `${prefix}${cluster.overview.cluster} – belt`;
  const icon = `/${isLive ? cluster.overview.health.severity : 'unknown'}.svg`;
  useEffect(() => {
    document.title = title;
    document.querySelector('link[rel=icon]')?.setAttribute('href', icon);
  }, [title, icon]);
}

function App(): VNode {
  const { cluster, connection } = useLiveCluster();
  const route = useRoute();
  useTab(cluster);
  useScrollPosition(route.entry, cluster !== null);
  if (cluster === null)
    return (
      <main class="splash">
        <h1>{OFFLINE[connection] ?? 'Loading…'}</h1>
        {connection !== 'live' && <Command line="belt dashboard" />}
      </main>
    );
  return (
    <ClusterContext.Provider value={cluster}>
      <Header view={route.view} />
      <Banner cluster={cluster} view={route.view} />
      <main>
        <View key={route.entry} {...route} />
      </main>
    </ClusterContext.Provider>
  );
}

applyTheme();
history.scrollRestoration = 'manual';
// A URL with a new token can be pasted into an open tab.
addEventListener('hashchange', () => void signIn());
await signIn();
render(<App />, document.getElementById('app') as HTMLElement);
