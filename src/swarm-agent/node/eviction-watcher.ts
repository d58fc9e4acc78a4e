/** On a spot machine: has the node labelled, and has it drained when the cloud announces the machine's eviction. */
import * as v from 'valibot';

import { type Clock, pause, within } from '../../concurrency/clock.ts';
import { askMetadata, readEc2Metadata } from '../../http/metadata.ts';
import type { AgentConfig } from '../identity/config.ts';

/** Azure gives 30 seconds of notice, and EC2 two minutes. */
const POLL_MS = 2_000;
/** The report is repeated, because a restore or an operator can remove the label, ms. */
const REFRESH_MS = 600_000;
/** Azure can take two minutes for a machine's first request for events, ms. */
const AZURE_MS = { first: 150_000, later: 5_000 } as const;

const AzureEvents = v.object({
  Events: v.array(v.object({ EventType: v.string(), Resources: v.array(v.string()) })),
});
const Ec2Action = v.object({ action: v.string() });

export interface WatcherPorts {
  readonly clock: Clock;
  readonly log: (line: string) => void;
  readonly config: () => Pick<AgentConfig, 'driver' | 'spot'>;
  /** Null while the machine is not a node. */
  readonly nodeId: () => string | null;
  readonly report: (evicted: boolean) => Promise<unknown>;
}

/** Azure sends an event to the other members of a scale set too, so the machine's own name must match. */
async function hasAzureNotice(origin: string, signal: AbortSignal): Promise<boolean> {
  const request = (path: string): Promise<string | null> =>
    askMetadata(`${origin}/metadata/${path}`, { headers: { metadata: 'true' }, signal });
  const { Events } = v.parse(AzureEvents, JSON.parse((await request('scheduledevents?api-version=2020-07-01')) ?? ''));
  const evicted = Events.flatMap(({ EventType, Resources }) => (EventType === 'Preempt' ? Resources : []));
  if (evicted.length === 0) return false;
  return evicted.includes((await request('instance/compute/name?api-version=2021-02-01&format=text')) ?? '');
}

async function hasEc2Notice(origin: string, signal: AbortSignal): Promise<boolean> {
  return v.is(Ec2Action, JSON.parse((await readEc2Metadata(origin, 'spot/instance-action', signal)) ?? 'null'));
}

/** Runs until `signal` aborts. A notice is remembered until the leader has recorded it. */
export async function watchEviction(ports: WatcherPorts, signal: AbortSignal): Promise<void> {
  const { clock, log } = ports;
  let evicted = false;
  let azureMs: number = AZURE_MS.first;
  let sent = { content: '', dueAt: 0 };
  const check = async (): Promise<void> => {
    const { driver, spot } = ports.config();
    if (evicted || spot?.metadata == null) return;
    evicted = await (driver === 'azure'
      ? hasAzureNotice(spot.metadata, within(azureMs, signal))
      : hasEc2Notice(spot.metadata, signal));
    azureMs = AZURE_MS.later;
    if (evicted) log('spot: received an eviction notice');
  };
  const report = async (): Promise<void> => {
    const content = `${ports.nodeId()} ${evicted}`;
    if (ports.nodeId() === null || (content === sent.content && clock.monotonic() < sent.dueAt)) return;
    await ports.report(evicted);
    sent = { content, dueAt: clock.monotonic() + REFRESH_MS };
  };
  const repeat = async (task: () => Promise<void>): Promise<void> => {
    for (let lastError = ''; !signal.aborted; await pause(clock, POLL_MS, signal)) {
      const error = await task().then(() => '', String);
      if (error !== '' && error !== lastError && !signal.aborted) log(`spot: ${error}`);
      lastError = error;
    }
  };
  await Promise.all([repeat(check), repeat(report)]);
}
