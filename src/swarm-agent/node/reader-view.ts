/** What a reader may see of the records and of Docker: what `belt plan` requires, without any secret. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { type ApiMount, ApiNode, ApiService, ApiTask, STACK_LABEL } from '../../planning/docker/objects.ts';
import { withHiddenSetup } from '../../planning/groups/hidden-setup.ts';
import { askEngine } from '../engine/call.ts';
import type { CallResult } from '../protocol/calls.ts';
import { parseRecord } from '../store/operator-records.ts';

type Json = Record<string, unknown>;

const forbidden = (what: string): BeltError =>
  new BeltError('forbidden', `${what} is not allowed with a reader certificate: it requires operator`);

/** The records that hold no secret, and their pages. */
const READABLE = new Set([
  ...['machines', 'hosts', 'pending-nodes', 'lost-managers', 'seats', 'stops', 'deferred', 'machine-settings'],
  ...['facts', 'lease', 'keys', 'controller', 'controller-activity', 'controller-health', 'autoscaling', 'providers'],
  ...['load-balancers', 'proxy', 'proxy-state', 'dns', 'notices', 'backups', 'restores', 'data', 'disks'],
  ...['host-rules', 'deploy-tokens'],
]);

const hideSetups = (groups: unknown): Json =>
  Object.fromEntries(Object.entries(groups ?? {}).map(([name, entry]) => [name, withHiddenSetup(entry)]));

/** The records that a reader sees without their secrets. */
const REDACTED = new Map<string, (record: Json) => Json>([
  [
    'groups',
    ({ groups, earlier, former, ...rest }) => ({
      ...rest,
      groups: hideSetups(groups),
      earlier: hideSetups(earlier),
      former: hideSetups(former),
    }),
  ],
  ['logs', ({ version, isEnabled, entry, resolved }) => ({ version, isEnabled, entry, resolved, key: '' })],
  [
    'invitations',
    ({ version, invitations }) => ({
      version,
      invitations: (invitations as Json[]).map((one) => ({ ...one, hash: '' })),
    }),
  ],
  ['proxy-keys', ({ version, own }) => ({ version, account: null, own: own && { ...(own as Json), key: '' } })],
]);

/** Throws `forbidden` for any other record. */
export async function readNoteAsReader(
  name: string,
  read: () => Promise<CallResult<'notes.read'>>,
): Promise<CallResult<'notes.read'>> {
  if (READABLE.has(name.replace(/-\d+$/, ''))) return read();

  const redact = REDACTED.get(name);
  if (redact === undefined) throw forbidden(`Reading the record ${name}`);
  const note = await read();
  const record = parseRecord(note.text ?? '', v.looseObject({}));
  return { ...note, text: note.text && JSON.stringify(record && redact(record)) };
}

/** Other labels may hold a password's hash. */
const LABELS = ['belt.data', 'belt.backup', 'belt.hold', STACK_LABEL];

const only = (texts: Readonly<Record<string, string>> | null | undefined, keys: readonly string[]): Json =>
  Object.fromEntries(Object.entries(texts ?? {}).filter(([key]) => keys.includes(key)));

/** The options of a network volume may have its login. */
function visibleMount({ Type, Source, Target, ReadOnly, VolumeOptions }: ApiMount): Json {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  const o = Options?.['o']?.split(',').find((option) => /^r?bind$/.test(option));
  const isLocal = o !== undefined || Options?.['device']?.includes('@') !== true;
  const DriverConfig = { Name, Options: { ...only(Options, isLocal ? ['type', 'device'] : ['type']), o } };
  return {
    Type,
    Source,
    Target,
    ReadOnly,
    VolumeOptions: { Labels: only(VolumeOptions?.Labels, LABELS), DriverConfig },
  };
}

/** Where a service runs and what it stores, without its environment, command, configs and secrets. */
function visibleService({ ID, Spec, Endpoint, UpdateStatus }: ApiService): Json {
  const { ContainerSpec: container, Placement, Resources } = Spec.TaskTemplate;
  const ContainerSpec = container && {
    Image: container.Image,
    Labels: only(container.Labels, LABELS),
    Mounts: container.Mounts?.map(visibleMount),
  };
  const TaskTemplate = { ContainerSpec, Placement, Resources };
  return {
    ID,
    Spec: { Name: Spec.Name, Labels: only(Spec.Labels, LABELS), Mode: Spec.Mode, TaskTemplate },
    Endpoint,
    UpdateStatus,
  };
}

/** The certificate of Docker's CA, without the join tokens. */
const SwarmTrust = v.object({ Version: v.unknown(), TLSInfo: v.object({ TrustRoot: v.string() }), Spec: v.object({}) });

/** The schemas drop every field that they do not name. */
const LISTS = new Map<string, (answer: unknown) => unknown>([
  ['/nodes', (nodes) => v.parse(v.array(ApiNode), nodes)],
  ['/tasks', (tasks) => v.parse(v.array(ApiTask), tasks)],
  ['/services', (services) => v.parse(v.array(ApiService), services).map(visibleService)],
  ['/swarm', (swarm) => v.parse(SwarmTrust, swarm)],
]);

interface ReaderRequest {
  readonly to: string;
  readonly method: string;
  readonly path: string;
}

/** Returns the function that reads the list from Docker's socket. Throws `forbidden` for any other request. */
export function listForReader({ to, method, path }: ReaderRequest) {
  const visible = to === 'engine' && method === 'GET' ? LISTS.get(path) : undefined;
  if (visible === undefined) throw forbidden(`${method} ${path.slice(0, 200)}`);

  return async (socketPath: string, signal: AbortSignal): Promise<Buffer> => {
    const answer = await askEngine(socketPath, { method: 'GET', path }, signal);
    return Buffer.from(JSON.stringify(visible(answer)));
  };
}
