/** Reports this node's data to the managers. A manager also stores the reports and copies them from its peers. */
import { pause } from '../../concurrency/clock.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { type DataScan, limitScan } from '../../planning/volumes/model.ts';
import type { Manager } from '../control/manager.ts';
import { isVoter } from '../member/running-group.ts';
import type { CallParams } from '../protocol/calls.ts';
import { type DATA_CALLS, DATA_LIMITS, type ReportCursor } from '../protocol/data-calls.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import type { Handlers } from '../rpc/dispatch.ts';
import { ReportStore } from '../volumes/report-store.ts';
import { DataScanner } from '../volumes/scanner.ts';
import { FACTS_RECORD } from '../protocol/facts.ts';
import { visibleFacts } from './visible-facts.ts';

/** Intervals, ms: between scans, between rounds of copying, and between reports when nothing has changed. */
const INTERVAL_MS = { scan: 10_000, copy: 3_000, firstRefresh: 60_000, refresh: 1_800_000 } as const;
const CALL_MS = 5_000;
/** Pages that are copied from one manager in one round. */
const PAGES_MAX = 64;

export class DataService {
  readonly #agent: AgentHandle;
  readonly #scanner: DataScanner | null;
  #stored: { readonly manager: Manager; readonly store: ReportStore; cursors: Map<string, ReportCursor> } | null = null;
  /** The last report: what it listed, which manager received it, and when the next is due (monotonic ms). */
  #sent = { content: '', manager: '', dueAt: 0 };
  #refreshMs: number = INTERVAL_MS.refresh;

  constructor(agent: AgentHandle) {
    this.#agent = agent;
    const { socketPath } = agent.ports.engine;
    const bindsFile = agent.ports.files.paths.binds;
    this.#scanner =
      socketPath === null
        ? null
        : new DataScanner({
            socketPath,
            bindsFile,
            privateTrees: ['/tmp', '/var/tmp'],
            hostMountsFile: '/proc/1/mountinfo',
          });
  }

  readonly handlers: Handlers<keyof typeof DATA_CALLS> = {
    'node.data': async ({ paths }) =>
      this.#scanner === null
        ? { engine: false, items: [], omitted: 0 }
        : { engine: true, knowsDisks: true, ...(await this.#scanner.scan({ paths, measure: true })) },
    'node.data-reports': async ({ after, names }) => this.#store().store.page(after, names),
    'node.data-record': async ({ name }, { caller }) => {
      if ((name.startsWith('machines') || name === 'groups') && caller.role !== 'operator')
        throw new BeltError('forbidden', 'Only operators may read the records of machines and groups');

      const note = this.#store().manager.group.state.tables.settings.get(`note/${name}`);
      const text = note?.value ?? null;
      const isFiltered = name === FACTS_RECORD && caller.role !== 'operator';
      return { text: isFiltered ? visibleFacts(text) : text, revision: note?.revision ?? 0 };
    },
    'node.journal': async ({ limit }) => {
      const { state } = this.#store().manager.group;
      return { entries: (await import('../control/journal.ts')).journalEntries(state, limit) };
    },
    'member.data': async (scan, { caller }) => {
      const { manager, store } = this.#store();
      const node = manager.group.state.tables.nodes.get(caller.name);
      if (node === undefined) throw new BeltError('certificate', `Node ${caller.name} is not a member of this cluster`);
      store.receive({ ...scan, name: node.name, at: this.#agent.ports.clock.now() });
      return {};
    },
  };

  /** The last report of each node that has an engine. Throws `unreachable` if this agent is not a manager. */
  volumeReports(): Map<string, DataScan | null> {
    const { manager, store } = this.#store();
    const nodes = [...manager.group.state.tables.nodes.values()].filter(({ engine }) => engine === 'docker');
    return new Map(nodes.map(({ name }) => [name, store.page(null, [name]).reports[0] ?? null]));
  }

  /** Runs until `signal` aborts. Does nothing on a machine without an engine. */
  start(signal: AbortSignal): void {
    const scanner = this.#scanner;
    if (scanner === null) return;
    void this.#repeat(INTERVAL_MS.scan, signal, () => this.#report(scanner));
    void this.#repeat(INTERVAL_MS.copy, signal, () => this.#copyReports());
  }

  /** Each task returns false while it has yet to do its first work, and is then retried sooner. */
  async #repeat(intervalMs: number, signal: AbortSignal, task: () => Promise<boolean>): Promise<void> {
    const { clock, log } = this.#agent.ports;
    let lastError = '';
    for (let waitMs = 1_000; ;) {
      await pause(clock, waitMs, signal);
      if (signal.aborted) return;
      try {
        waitMs = (await task()) ? intervalMs : 1_000;
        lastError = '';
      } catch (error) {
        const { message } = asBeltError(error);
        if (message !== lastError) log(`data report: ${message}`);
        [lastError, waitMs] = [message, intervalMs];
      }
    }
  }

  async #report(scanner: DataScanner): Promise<boolean> {
    const { manager, session, identity, ports } = this.#agent;
    const receiver = manager === null ? session?.current()?.manager : identity.certificate.name;
    if (receiver === undefined) return false;
    // Sizes are measured only for a report that is sent anyway.
    const { items } = await scanner.scan({ paths: [], measure: false });
    const content = JSON.stringify(items.map(({ bytes: _bytes, ...item }) => item));
    const now = ports.clock.monotonic();
    if (content === this.#sent.content && receiver === this.#sent.manager && now < this.#sent.dueAt) return true;
    // New data grows fastest, so its size is measured again soon.
    const isNew = content !== this.#sent.content && items.length > 0;
    this.#refreshMs = isNew ? INTERVAL_MS.firstRefresh : Math.min(2 * this.#refreshMs, INTERVAL_MS.refresh);
    await scanner.scan({ paths: [], measure: true });
    // A volume that the agent cannot read counts as data here, because it could be filled without changing the report.
    const report = fitReport(await scanner.scan({ paths: [], measure: false }));
    if (session !== null) await session.call('member.data', toParams(report));
    else this.#store().store.receive({ ...report, name: identity.config.machine, at: ports.clock.now() });
    this.#sent = { content, manager: receiver, dueAt: now + this.#refreshMs * (0.5 + ports.random() / 2) };
    return true;
  }

  async #copyReports(): Promise<boolean> {
    const agent = this.#agent;
    if (agent.manager === null) {
      this.#stored = null;
      return true;
    }
    const { manager, store, cursors } = this.#store();
    for (const peer of agent.managers())
      for (let page = 0; page < PAGES_MAX; page += 1) {
        // A manager that is down has nothing to copy.
        const answer = await agent.peers
          .call(peer, 'node.data-reports', { after: cursors.get(peer.id) ?? null }, { timeoutMs: CALL_MS })
          .catch(() => null);
        if (answer === null) break;
        for (const report of answer.reports) store.merge(report);
        cursors.set(peer.id, answer.next);
        if (answer.reports.length < DATA_LIMITS.page) break;
      }
    if (store.isSaved || agent.manager !== manager) return true;
    // A manager that is still catching up does not know all nodes yet.
    if (isVoter(manager.group))
      store.prune(
        new Set([...manager.group.state.tables.nodes.values()].map(({ name }) => name)),
        agent.ports.clock.now(),
      );
    store.save();
    return true;
  }

  /** Throws `unreachable` if this agent is not a manager. */
  #store(): { readonly manager: Manager; readonly store: ReportStore; cursors: Map<string, ReportCursor> } {
    const { manager, identity, ports } = this.#agent;
    const { machine } = identity.config;
    if (manager === null)
      throw new BeltError('unreachable', `${machine} is not a manager`, { machine, retryable: true });
    if (this.#stored?.manager !== manager)
      this.#stored = { manager, store: new ReportStore(ports.files.paths.dataReports), cursors: new Map() };
    return this.#stored;
  }
}

function toParams({ items, omitted }: DataScan): CallParams<'member.data'> {
  return { items: items.map((item) => ({ ...item, users: [...item.users] })), omitted };
}

function fitReport(scan: DataScan): DataScan {
  let report = scan;
  while (JSON.stringify(report).length > DATA_LIMITS.reportSize)
    report = limitScan(report, Math.floor(report.items.length * 0.8));
  return report;
}
