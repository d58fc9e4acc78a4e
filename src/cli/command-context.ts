/** The context of a command: the workspace, the global flags and the terminal. */
import { existsSync, statSync } from 'node:fs';

import type { Driver } from '../provision/driver.ts';
import { compressNames } from '../range/compress.ts';
import type { Ui } from './output/ui.ts';
import type { Listener } from '../workspace/listener.ts';
import { type Choice, type Ports, Workspace, type ClusterView } from '../workspace/workspace.ts';
import { keepHeapSmall, MANY_MACHINES, LARGE_STATE_BYTES } from '../workspace/small-heap.ts';
import { type RangeOptions, readRanges } from '../workspace/ranges.ts';
import type { GlobalFlags } from './args/global-options.ts';
import { clusterFiles } from '../state/cluster.ts';
import type { StateStore } from '../state/store.ts';

export class Context extends Workspace {
  readonly ui: Ui;
  readonly flags: GlobalFlags;

  constructor(
    ports: Ports,
    ui: Ui,
    flags: GlobalFlags,
    command: string,
    choice: Choice = {},
    listener = terminalListener(ui, flags),
  ) {
    super(ports, listener, { cluster: flags.cluster, driver: flags.driver, ...choice }, command);
    this.ui = ui;
    this.flags = flags;
  }

  /** This command's terminal for a workspace that {@link with} has returned. */
  for(ws: Workspace, flags = this.flags): Context {
    if (ws === this && flags === this.flags) return this;
    return new Context(ws.ports, this.ui, flags, this.command, ws.choice, this.listener);
  }

  override cluster(store?: Pick<StateStore, 'state'>): ClusterView {
    const { state } = clusterFiles(this.home, this.clusterName);
    if (store === undefined && existsSync(state) && statSync(state).size > LARGE_STATE_BYTES) keepHeapSmall();
    return super.cluster(store);
  }

  override async driver(name?: string): Promise<Driver> {
    const driver = await super.driver(name);
    if (driver.name !== 'local') keepHeapSmall();
    return driver;
  }

  /** Expands the command's ranges with {@link readRanges}. */
  names(ranges: readonly string[], options?: RangeOptions): string[] {
    return readRanges(this, ranges, options);
  }
}

/** Prints events on stderr and prompts on the terminal. */
function terminalListener(ui: Ui, { debug, progress, yes }: GlobalFlags): Listener {
  // A polling loop reports each finding once.
  const printed = new Set<string>();
  // Host key notices are held back until the running tasks end, and then printed as one line.
  const hostKeys: string[] = [];
  let tasks = 0;
  const printHostKeys = (): void => {
    if (tasks > 0) return;
    const [first, ...more] = hostKeys.splice(0);
    const summary = `Pinned the SSH host keys of ${more.length + 1} new machines (--debug prints each fingerprint)`;
    if (first !== undefined) ui.note(more.length === 0 ? first : summary, 'first_host_key');
  };
  return {
    tell: ({ code, level, message }) => {
      if (printed.has(message) && code !== 'hook_says') return;
      printed.add(message);
      if (code === 'first_host_key' && !debug && progress !== 'json') {
        hostKeys.push(message);
        queueMicrotask(printHostKeys);
      } else if (level === 'warning') ui.warn(message, code);
      else ui.note(message, code);
    },
    ask: async ({ message, instead }) => {
      await ui.confirm(message, instead === undefined ? undefined : [{ shell: instead }]);
      return true;
    },
    confirmsInAdvance: yes,
    choose: ({ message, default: fallback }) => ui.choose(message, fallback),
    during: ({ code, title, total }, action) => {
      if ((total ?? 0) >= MANY_MACHINES) keepHeapSmall();
      tasks += 1;
      return ui.progress(title, total, action, code).finally(() => {
        tasks -= 1;
        printHostKeys();
      });
    },
    step: (step) => ui.event({ event: 'step', ...step }),
    stepDone: ({ do: action, on, subject }) =>
      ui.finished(`${action} ${subject === undefined ? '' : `${subject} to `}${compressNames(on)}`),
  };
}
