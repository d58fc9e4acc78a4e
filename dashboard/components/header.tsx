/** The top bar, its dialogs, and the keyboard shortcuts. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

import { freshness, useCluster } from '../data/cluster.ts';
import { duration, number } from '../format.ts';
import type { SourceName } from '../model.ts';
import { toggleTheme } from '../theme.ts';
import { Search } from './search.tsx';
import { Fact } from './subject.tsx';

const VIEWS = {
  '': 'Overview',
  nodes: 'Nodes',
  services: 'Services',
  journal: 'Journal',
  stacks: 'Stacks',
  data: 'Data',
} as const;
const SHORTCUTS = {
  '1 to 6': 'Open a view',
  '/': 'Search',
  f: 'Filter the current list or log',
  t: 'Switch between the light and dark themes',
  '?': 'Show this help',
};
const ICONS = {
  search: 'M7 2a5 5 0 1 0 0 10A5 5 0 0 0 7 2zM11 11l3.5 3.5',
  theme: 'M13.5 9.5A6 6 0 0 1 6.5 2.5a6 6 0 1 0 7 7z',
};

type Panel = 'search' | 'help' | null;

const Icon = ({ name }: { name: keyof typeof ICONS }): VNode => (
  <svg viewBox="0 0 16 16" aria-hidden="true">
    <path d={ICONS[name]} />
  </svg>
);

function Dialog({ label, close, children }: { label: string; close: () => void; children: ComponentChildren }): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the click is on the backdrop, and Escape also closes the dialog
    <dialog
      ref={dialog}
      aria-label={label}
      onClose={close}
      onClick={({ target }) => target === dialog.current && close()}
    >
      {children}
    </dialog>
  );
}

function Help(): VNode {
  const cluster = useCluster();
  return (
    <div class="help">
      <h2>Data sources</h2>
      <dl class="facts">
        {(Object.keys(cluster.sources) as SourceName[]).map((name) => {
          const { at, stale } = freshness(cluster, name);
          return (
            <Fact key={name} label={name}>
              {at === null ? 'Not read' : `Read ${duration(cluster.now - at)} ago`}
              {stale && <div class="error">{stale}</div>}
            </Fact>
          );
        })}
      </dl>
      <h2>Keyboard shortcuts</h2>
      <dl class="facts">
        {Object.entries(SHORTCUTS).map(([key, action]) => (
          <Fact key={key} label={key}>
            {action}
          </Fact>
        ))}
      </dl>
    </div>
  );
}

function useShortcuts(open: (panel: Panel) => void): void {
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof Element && event.target.matches('input:not([type=checkbox]), select');
      if (isTyping && event.key === 'Escape') (event.target as HTMLElement).blur();
      if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      const view = Object.keys(VIEWS)[Number(event.key) - 1];
      if (view !== undefined) location.hash = `#/${view}`;
      else if (event.key === '/') open('search');
      else if (event.key === '?') open('help');
      else if (event.key === 't') toggleTheme();
      else if (event.key === 'f') document.querySelector<HTMLElement>('.filter')?.focus();
      else return;
      event.preventDefault();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, [open]);
}

export function Header({ view }: { view: string }): VNode {
  const { overview, connection, nodes, services } = useCluster();
  const [panel, setPanel] = useState<Panel>(null);
  useShortcuts(setPanel);
  const close = (): void => setPanel(null);
  const counts: Record<string, number> = { nodes: nodes.length, services: services.length };
  return (
    <header class="top">
      <a class="brand" href="#/">
        belt <b>{overview.cluster}</b>
      </a>
      <nav>
        {Object.entries(VIEWS).map(([path, title]) => (
          <a key={path} href={`#/${path}`} aria-current={path === view ? 'page' : undefined}>
            {title}
            {!!counts[path] && <span class="count">{number(counts[path])}</span>}
          </a>
        ))}
      </nav>
      <div class="tools">
        <button type="button" class="open-search" aria-label="Search" onClick={() => setPanel('search')}>
          <Icon name="search" /> <span>Search</span> <kbd>/</kbd>
        </button>
        <button type="button" title="Data sources and shortcuts" onClick={() => setPanel('help')}>
          <span class={`key tone-${connection === 'live' ? 'ok' : 'critical'}`}>
            {connection === 'live' ? 'Live' : 'Offline'}
          </span>
        </button>
        <button type="button" aria-label="Switch theme" title="Switch theme" onClick={toggleTheme}>
          <Icon name="theme" />
        </button>
      </div>
      {panel !== null && (
        <Dialog key={panel} label={panel} close={close}>
          {panel === 'search' ? <Search close={close} /> : <Help />}
        </Dialog>
      )}
    </header>
  );
}
