/** Narrows the calls of a deploy token to its own stacks. The agent that the token is connected to applies this. */
import * as v from 'valibot';
import { hash, randomBytes } from 'node:crypto';
import { BeltError } from '../../errors.ts';
import { allows, stackOfLabels, type Grant, isInNamespace, decodeGrant } from '../../planning/tokens/grant.ts';
import { holdsLease, tokenLease } from '../../planning/tokens/lease.ts';
import { type VolumeReports, volumeDenials, describeDenials } from '../../planning/tokens/policy.ts';
import type { DataScan } from '../../planning/volumes/model.ts';
import { askEngine } from '../engine/call.ts';
import type { CallName, CALLS, CheckedParams, CallResult } from '../protocol/calls.ts';
import { TOKEN_IMAGES, IMAGE_RECORD, tokenCatalogName, ImageCatalog, TokenCatalogs } from '../protocol/images.ts';
import { type Get, listServices } from '../protocol/token-view.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import type { HandlerOf, CallContext } from '../rpc/dispatch.ts';
import { parseRecord } from '../store/operator-records.ts';
import { ROLLOUT_RECORD, TokenRollout } from '../protocol/token-rollout.ts';
import { FACTS_RECORD } from '../protocol/facts.ts';
import { visibleFacts } from './visible-facts.ts';
import { type CatalogSources, withImagesInUse, withRequiredImages } from './token-catalog.ts';
import { recordRule } from '../../planning/tokens/record-rules.ts';
import { Restores, RESTORES_RECORD } from '../../schemas/restores.ts';
import { STACK_LABEL } from '../../planning/docker/objects.ts';
import { domainDenials } from '../../planning/tokens/domains.ts';
import { COLLECTOR_RECORD, LOG_STORE_RECORD } from '../protocol/log-records.ts';
import { visibleCollector, withRequest } from './token-logs.ts';
import { DiskRequest, DiskRecord, DISK_REQUEST_RECORD, DISKS_RECORD } from '../../planning/disks/record.ts';
import { TAKEOVER_RECORD } from '../protocol/conflict-calls.ts';
import { diskDenials } from '../../planning/tokens/disks.ts';

/** The calls whose row in the table lists `deployer`. One without a guard below does not compile. */
type TokenCall = { [N in CallName]: 'deployer' extends (typeof CALLS)[N]['roles'][number] ? N : never }[CallName];

interface Session {
  readonly agent: AgentHandle;
  readonly volumes: () => VolumeReports;
  readonly name: string;
  readonly grant: Grant;
  /** Makes a call without its guard. `request` is for a write other than the one that the token asked for. */
  readonly call: <N extends CallName>(call: N, params: CheckedParams<N>, request?: string) => Promise<CallResult<N>>;
}

type Guards<Names extends CallName> = {
  readonly [N in Names]: (params: CheckedParams<N>, session: Session) => Promise<CallResult<N>>;
};

function deny(what: string): never {
  throw new BeltError('forbidden', `The deploy token does not allow this: ${what}`);
}

const parsed = <T>(schema: v.GenericSchema<unknown, T>, text: string | null): T | null => {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), text);
  return result.success ? result.output : null;
};

/** Whether the token may learn that this data exists. Using it takes more (planning/tokens/policy.ts). */
function seesData(
  grant: Grant,
  { name, stack }: { readonly name: string; readonly stack?: string | undefined },
): boolean {
  if (allows(grant, `volume=${name}`) || allows(grant, `bind=${name}`)) return true;
  return stack === undefined ? isInNamespace(grant, name) : grant.stacks.includes(stack);
}

const ownItems = <S extends DataScan>(grant: Grant, scan: S): S => ({
  ...scan,
  items: scan.items.filter((item) => seesData(grant, item)),
});

/** A token's journal entries have IDs that no other caller uses, so it cannot end another's. */
const entryId = (name: string, id: string): string => hash('sha256', `${name} ${id}`).slice(0, 32);

function engineOf({ ports }: AgentHandle): Get {
  return (path) => {
    const socketPath = ports.engine.socketPath ?? deny('a manager without Docker');
    return askEngine(socketPath, { method: 'GET', path }, AbortSignal.timeout(10_000));
  };
}

const catalogSources = ({ agent, call }: Session): CatalogSources => ({
  get: engineOf(agent),
  read: async (name) => (await call('notes.read', { name })).text ?? '',
});

async function readCatalog(session: Session): Promise<CallResult<'notes.read'>> {
  const note = await session.call('notes.read', { name: tokenCatalogName(session.grant.stacks) });
  if (session.agent.ports.engine.socketPath == null) return note;

  const own = parseRecord(note.text ?? '', ImageCatalog)?.images ?? [];
  const images = await withImagesInUse(own, session.grant, catalogSources(session));
  return images.length === own.length ? note : { ...note, text: JSON.stringify({ version: 1, images }) };
}

/** A token learns that a restore holds up its deployment, but not where the backups are. */
async function readRestoresNote({ call, grant }: Session): Promise<CallResult<'notes.read'>> {
  const note = await call('notes.read', { name: RESTORES_RECORD });
  if (note.text === null) return note;

  const stored = parseRecord(note.text, Restores);
  if (stored == null) throw new BeltError('state_newer', `Cluster record '${RESTORES_RECORD}' requires newer agents`);
  const resume = ['backup', 'restore', '--help'];
  const visible: Restores = {
    version: 1,
    cluster: stored.cluster && { ...stored.cluster, backup: 'a backup', resume },
    data: stored.data.filter(({ volume }) => seesData(grant, { name: volume })).map((one) => ({ ...one, resume })),
  };
  return { ...note, text: JSON.stringify(visible) };
}

async function readDisksNote({ call }: Session): Promise<Pick<DiskRecord, 'disks'> & { readonly revision: number }> {
  const { text, revision } = await call('notes.read', { name: DISKS_RECORD });
  const disks = text === null ? [] : parseRecord(text, DiskRecord)?.disks;
  if (disks === undefined) throw new BeltError('state_newer', `Cluster record '${DISKS_RECORD}' requires newer agents`);
  return { revision, disks };
}

const READABLE = ['lease', 'data'];
/** A token learns whether a controller is active and adds machines, but not its configuration or problems. */
const REDACTED = new Map<string, { readonly kept: readonly string[]; readonly blank: object }>([
  ['controller', { kept: ['revision', 'version', 'everyMs', 'drainMs', 'managers'], blank: { config: '' } }],
  ['controller-activity', { kept: ['active', 'heartbeatAt', 'checkedAt'], blank: { problem: null } }],
  ['autoscaling', { kept: ['version', 'hasGroups', 'unplaceable'], blank: {} }],
  ['controller-health', { kept: ['version', 'revision', 'heals', 'succeededAt'], blank: { duties: {} } }],
]);

const readNote: Guards<TokenCall>['notes.read'] = async ({ name }, session) => {
  const { grant, call, volumes } = session;
  const rule = recordRule(name);
  if (rule === 'read' || READABLE.includes(name)) return call('notes.read', { name });
  if (rule === 'empty' || name === TOKEN_IMAGES) return { text: null, revision: 0 };
  if (name === IMAGE_RECORD) return readCatalog(session);
  if (name === RESTORES_RECORD) return readRestoresNote(session);
  if (name === FACTS_RECORD) {
    const note = await call('notes.read', { name });
    return { ...note, text: visibleFacts(note.text) };
  }
  if (rule === 'collector') {
    const store = await call('notes.read', { name: LOG_STORE_RECORD });
    const note = await call('notes.read', { name });
    return { ...note, text: visibleCollector(store.text, note.text) };
  }
  if (rule === 'disks') {
    const { revision, disks: all } = await readDisksNote(session);
    const disks = all.filter(({ volume, stack }) => seesData(grant, { name: volume, stack }));
    return { revision, text: JSON.stringify({ version: 1, disks, powerOffs: [] }) };
  }
  if (rule === 'own' || name === TAKEOVER_RECORD) {
    const note = await call('notes.read', { name });
    return grant.stacks.includes(parsed(v.object({ stack: v.string() }), note.text)?.stack ?? '')
      ? note
      : { ...note, text: null };
  }
  const redaction = REDACTED.get(name);
  if (redaction !== undefined) {
    const note = await call('notes.read', { name });
    const value = parseRecord(note.text ?? '', v.looseObject({}));
    return {
      ...note,
      text:
        value &&
        JSON.stringify({ ...Object.fromEntries(redaction.kept.map((key) => [key, value[key]])), ...redaction.blank }),
    };
  }
  if (!/^data-\d+$/.test(name)) deny(`reading the record ${name}`);
  const page = await call('notes.read', { name });
  if (page.text === null) return page;
  const stacks = new Map(
    [...volumes().values()].flatMap((scan) => scan?.items.map((item) => [item.name, item.stack] as const) ?? []),
  );
  const entries =
    parseRecord(page.text, v.array(v.looseObject({ name: v.string() }))) ?? deny(`reading the invalid record ${name}`);
  return {
    ...page,
    text: JSON.stringify(
      entries.filter((entry) => seesData(grant, { name: entry.name, stack: stacks.get(entry.name) })),
    ),
  };
};

const writeLease: Guards<TokenCall>['notes.write'] = async (params, { name, call }) => {
  const { text, revision, now = 0 } = await call('notes.read', { name: 'lease' });
  // Such a write cannot succeed, but a retry still gets the answer to its first attempt.
  if (params.revision < revision) return call('notes.write', params);
  if (params.revision > revision) deny('a revision of the lease that does not exist');
  const verdict = tokenLease(name, params.text, text, now);
  return 'denied' in verdict ? deny(verdict.denied) : call('notes.write', { ...params, text: verdict.text });
};

/** A token's images have their own catalog, so it can neither remove nor impersonate anyone else's. */
const writeCatalog: Guards<TokenCall>['notes.write'] = async ({ text, revision }, session) => {
  const { grant, call } = session;
  const requested = parsed(ImageCatalog, text) ?? deny('an invalid image catalog');
  const name = tokenCatalogName(grant.stacks);
  const stored = await call('notes.read', { name });
  if (revision > stored.revision) deny('a revision of the image catalog that does not exist');

  const before = parseRecord(stored.text ?? '', ImageCatalog)?.images ?? [];
  const catalog = { version: 1, images: await withRequiredImages(before, requested.images, catalogSources(session)) };
  if (!v.is(ImageCatalog, catalog)) deny('replacing images that services or releases require');

  const index = await call('notes.read', { name: TOKEN_IMAGES });
  const records = parsed(TokenCatalogs, index.text)?.records ?? [];
  if (!records.includes(name)) {
    const listed = JSON.stringify({ version: 1, records: [...records, name] });
    await call(
      'notes.write',
      { name: TOKEN_IMAGES, text: listed, revision: index.revision },
      randomBytes(16).toString('hex'),
    );
  }
  return call('notes.write', { name, text: JSON.stringify(catalog), revision });
};

/** The controller acts under the token's lease, and only on one of the token's services. */
const requestRollout: Guards<TokenCall>['notes.write'] = async (params, { agent, name, grant, call }) => {
  const request = parsed(TokenRollout, params.text) ?? deny('an invalid request to the controller');
  const { text, now = 0 } = await call('notes.read', { name: 'lease' });
  if (!holdsLease(name, text, now)) deny('a request to the controller without the cluster lease');
  const stack = stackOfLabels(
    (await listServices(engineOf(agent))).find(({ ID }) => ID === request.service)?.Spec.Labels,
  );
  if (stack === null || !grant.stacks.includes(stack)) deny(`service ${request.service} belongs to another stack`);
  return call('notes.write', { ...params, text: JSON.stringify({ ...request, stack, takenBy: null, result: null }) });
};

/** The token's text is ignored, so it can only set the time of the request. */
const requestCollection: Guards<TokenCall>['notes.write'] = async (params, { name, call }) => {
  const { text: lease, now = 0 } = await call('notes.read', { name: 'lease' });
  if (!holdsLease(name, lease, now)) deny('a request to the controller without the cluster lease');

  const stored = await call('notes.read', { name: COLLECTOR_RECORD });
  if (params.revision > stored.revision) deny("a revision of the collector's record that does not exist");
  const text = withRequest(stored.text, now) ?? deny('collecting logs without a log store');
  return call('notes.write', { ...params, text });
};

const requestDisks: Guards<TokenCall>['notes.write'] = async (params, session) => {
  const { agent, name, grant, volumes, call } = session;
  const request = parsed(DiskRequest, params.text) ?? deny('an invalid request to the controller');
  const { text, now = 0 } = await call('notes.read', { name: 'lease' });
  if (!holdsLease(name, text, now)) deny('a request to the controller without the cluster lease');
  if (!grant.stacks.includes(request.stack)) deny(`stack ${request.stack}`);

  const view = { services: await listServices(engineOf(agent)), volumes: volumes() };
  // The permission to mount another stack's volume does not allow moving it.
  const owner = { ...grant, allow: [] };
  const denials = [
    ...request.wanted.flatMap(({ volume }) => volumeDenials(owner, volume, view).map(({ what }) => ({ what }))),
    ...diskDenials(grant, request.wanted, await readDisksNote(session)),
  ];
  if (denials.length > 0) deny(describeDenials(denials));
  return call('notes.write', { ...params, text: JSON.stringify({ ...request, result: null }) });
};

const WRITABLE = new Map([
  [DISK_REQUEST_RECORD, requestDisks],
  [COLLECTOR_RECORD, requestCollection],
  [ROLLOUT_RECORD, requestRollout],
  ['lease', writeLease],
  [IMAGE_RECORD, writeCatalog],
]);

const JOURNALED = /^(belt )?(stack (deploy|rollback|rm)|image push|service restart)$/;

const GUARDS: Guards<TokenCall> = {
  'node.health': (_params, { call }) => call('node.health', { state: false }),
  'node.cluster': (params, { call }) => call('node.cluster', params),
  'cluster.nodes': (params, { call }) => call('cluster.nodes', params),
  // The token must not trust a manager that was removed.
  'certs.list': (params, { call }) => (params.revoked ? call('certs.list', params) : deny('listing certificates')),
  'node.data': async ({ paths }, { grant, call }) =>
    ownItems(grant, await call('node.data', { paths: paths.filter((one) => allows(grant, `bind=${one}`)) })),
  'node.conflicts': ({ claims, project }, { grant, call }) => {
    if (project !== undefined && !grant.stacks.includes(project)) deny(`stack ${project}`);
    const visible = claims.filter(({ kind, name }) => kind !== 'data' || seesData(grant, { name }));
    return call('node.conflicts', { claims: visible, project });
  },
  'node.data-reports': async (params, { grant, call }) => {
    const page = await call('node.data-reports', params);
    return { ...page, reports: page.reports.map((report) => ownItems(grant, report)) };
  },
  'node.proxy-probe': ({ routes }, { grant, call }) =>
    call('node.proxy-probe', { routes: routes.filter(({ stack }) => grant.stacks.includes(stack)) }),
  'node.task-listeners': (params, { grant, call }) =>
    grant.stacks.includes(params.stack) ? call('node.task-listeners', params) : deny(`stack ${params.stack}`),
  'node.route-denials': async (spec, { agent, grant }) => {
    if (!grant.stacks.includes(spec.Labels[STACK_LABEL] ?? '')) deny(`service ${spec.Name} belongs to another stack`);
    const denials = domainDenials(grant, spec, await listServices(engineOf(agent)));
    return { denials: denials.slice(0, 20).map((one) => describeDenials([one])) };
  },
  // The relay applies the token's limits to each request and read.
  'node.request': (params, { call }) => call('node.request', params),
  'node.observe': (params, { call }) => call('node.observe', params),
  'notes.read': readNote,
  'notes.write': (params, session) =>
    (WRITABLE.get(params.name) ?? deny(`writing the record ${params.name}`))(params, session),
  'journal.begin': (params, { name, grant, call }) => {
    if (!JOURNALED.test(params.action)) deny(`the journal action ${params.action}`);
    // Readers of the journal expand the subject as a range.
    const subject =
      grant.stacks.includes(params.subject) && /^[a-z0-9-]*[a-z0-9]$/.test(params.subject) ? params.subject : '';
    // Ending the earlier entry bounds the number of open ones.
    const own = { id: entryId(name, params.id), subject, keeps: '', again: true, at: undefined };
    return call('journal.begin', { ...params, ...own });
  },
  'journal.end': (params, { name, call }) =>
    call('journal.end', { ...params, id: entryId(name, params.id), at: undefined }),
  'volumes.pin': async (params, { agent, grant, volumes, call }) => {
    const view = { services: await listServices(engineOf(agent)), volumes: volumes() };
    const denials = params.volumes.flatMap((volume) =>
      allows(grant, `bind=${volume}`) ? [] : volumeDenials(grant, volume, view),
    );
    return denials.length > 0 ? deny(describeDenials(denials)) : call('volumes.pin', params);
  },
};

/** Answers a token's call with `handlerOf`, as far as its grant allows. Rejects with `forbidden`. */
export async function answerToken<N extends CallName>(
  { agent, volumes, handlerOf }: Pick<Session, 'agent' | 'volumes'> & { readonly handlerOf: HandlerOf },
  name: N,
  params: CheckedParams<N>,
  context: CallContext,
): Promise<CallResult<N>> {
  const guards: Partial<Guards<CallName>> = GUARDS;
  const guard = guards[name] ?? deny(name);
  const call: Session['call'] = (inner, given, request) =>
    handlerOf(inner)(given, { ...context, call: inner, request: request ?? context.request });
  return guard(params, { agent, volumes, call, name: context.caller.name, grant: decodeGrant(context.caller.grant) });
}
