/**
 * Starts the dashboard of a cluster, and opens it in a browser.
 *
 * The server is in `operations/dashboard/`. `cluster/` polls each kind of data on its own schedule, pure functions in
 * `view/` turn the results into the types of `model.ts`, and `http/` guards and answers requests. The page in the
 * top-level `dashboard/` folder uses Preact and uPlot, and imports only those types and `view/size-text.ts`. It
 * long-polls for the rows that changed, and requests tasks and logs only for what is open. A clone bundles the page on
 * each start, so restart `bin/belt dashboard` to see an edit.
 */
import { spawn } from 'node:child_process';

import { keepHeapSmall } from '../../workspace/small-heap.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { accessCluster } from './cluster/access.ts';
import { type DashboardUrls, type ServerOptions, startServer } from './http/server.ts';

/** Serves until the workspace's signal fires. Throws `unknown_cluster`, `config`, and `failed` for a busy port. */
export async function serveDashboard(ws: Workspace, options: Omit<ServerOptions, 'signal'>): Promise<DashboardUrls> {
  const access = accessCluster(ws);
  await ws.settings();
  keepHeapSmall();
  return startServer(access, { ...options, signal: ws.signal });
}

/** Runs `$BROWSER` or the desktop's default. Does nothing without a desktop. A failure is ignored. */
export function openBrowser(url: string, env: Workspace['ports']['env']): void {
  const hasDesktop = env['DISPLAY'] || env['WAYLAND_DISPLAY'];
  const program = env['BROWSER'] || (process.platform === 'darwin' ? 'open' : hasDesktop && 'xdg-open');
  if (!program) return;
  // Detached, so that Ctrl-C does not close the browser.
  spawn(program, [url], { env, stdio: 'ignore', detached: true })
    .on('error', () => undefined)
    .unref();
}
