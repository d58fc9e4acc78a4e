/**
 * Judges a release by a token's grant before anything changes. For the token itself this only makes the refusal early
 * and complete. For a rollback to a release that a token wrote, it is the only check: an operator's requests pass.
 */
import * as v from 'valibot';
import { BeltError, cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { STACK_LABEL } from '../../planning/docker/objects.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import { type LiveSpec, referencesOf } from '../../planning/stacks/live.ts';
import { withContainer } from '../../planning/stacks/specification.ts';
import type { Grant } from '../../planning/tokens/grant.ts';
import {
  type PolicyView,
  type SwarmObject,
  resolveObject,
  objectDenials,
  serviceDenials,
  ApiObject,
  describeDenials,
} from '../../planning/tokens/policy.ts';
import { stringifyExact } from '../../swarm/client/exact-json.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { PlannedRelease } from './plan-release.ts';
import { policyViewOf } from './policy-view.ts';
import { reservedLabels } from '../../planning/tokens/labels.ts';
import type { Denial } from '../../planning/tokens/grant.ts';

/** Throws `forbidden` with everything in the release that the command's token does not allow. */
export async function checkRelease(ws: Workspace, swarm: Swarm, planned: PlannedRelease, grant: Grant): Promise<void> {
  const denials = await denialsOf(ws, swarm, planned, { grant, approved: [] });
  if (denials.length === 0) return;
  const message = `The deploy token does not allow this: ${describeDenials(denials)}. No service was changed.`;
  throw new BeltError('forbidden', message, { hint: cmd`belt stack token --help` });
}

/**
 * A token's release also contains the services that it left unchanged, and could contain forged ones. Asks before a
 * rollback gives a container access that exceeds the token's `grant`, unless that container has already had it.
 */
export async function confirmTokenRelease(
  ws: Workspace,
  swarm: Swarm,
  planned: PlannedRelease,
  { grant, dryRun }: { readonly grant: Grant; readonly dryRun: boolean },
): Promise<void> {
  const approved = [
    ...planned.before.services.map(({ Spec }) => Spec),
    ...planned.releases.flatMap((release) => (release.grant === undefined ? Object.values(release.undo) : [])),
  ].filter((spec) => spec !== null);
  const denials = await denialsOf(ws, swarm, planned, { grant, approved });
  if (denials.length === 0) return;

  const message = `A deploy token wrote this release, which exceeds its permissions: ${describeDenials(denials)}.`;
  if (dryRun) return ws.tell('stack_warning', message);

  // `--yes` must not give a token's forged service root on a node. A deployment takes the services from the project.
  const instead = formatCommand(cmd`belt deploy ${planned.request.stack}`);
  await ws.ask({ code: 'file_effects', message: `${message} Roll back to it?`, default: false, instead });
}

function programOf({ Name, TaskTemplate: { ContainerSpec: container } }: LiveSpec): string {
  const { Test } = (container['Healthcheck'] ?? {}) as { readonly Test?: unknown };
  return JSON.stringify([Name, container.Image, container['Command'], container['Args'], container['Env'], Test]);
}

/** Leaves out the permissions that an `approved` specification with the same program uses. */
async function denialsOf(
  ws: Workspace,
  swarm: Swarm,
  { request, rendered }: PlannedRelease,
  { grant, approved }: { readonly grant: Grant; readonly approved: readonly LiveSpec[] },
): Promise<Denial[]> {
  if (rendered.services.size === 0) return [];
  const live = await policyViewOf(ws, swarm);
  const wanted = [...rendered.services.values()].map(({ spec }) => spec);
  const specs = [...wanted, ...approved];
  const networks = rendered.networks.filter(({ Name }) => !live.network.some(({ name }) => name === Name));
  // References have no IDs yet. An object that is neither listed nor about to be created is someone else's.
  const byName = (
    kind: 'network' | 'secret' | 'config',
    used: readonly string[],
    created: readonly string[],
  ): SwarmObject[] =>
    [...new Set(used)].map((id) => ({
      name: id,
      labels: created.includes(id) ? { [STACK_LABEL]: request.stack } : null,
      ...resolveObject(live[kind], id),
      id,
    }));
  const files = (kind: 'secret' | 'config'): SwarmObject[] => {
    const names = (list: readonly { kind: string; name: string }[]): string[] =>
      list.filter((one) => one.kind === kind).map(({ name }) => name);
    return byName(kind, names(specs.flatMap(referencesOf)), names(request.objects));
  };
  const targets = specs.flatMap(({ TaskTemplate }) => TaskTemplate.Networks?.map(({ Target = '' }) => Target) ?? []);
  const view = {
    ...live,
    secret: files('secret'),
    config: files('config'),
    network: byName(
      'network',
      targets,
      networks.map(({ Name }) => Name),
    ),
  };

  const inService = (spec: LiveSpec): Denial[] => {
    const had = approved.filter((one) => programOf(one) === programOf(spec)).flatMap((one) => judge(grant, one, view));
    return judge(grant, spec, view)
      .filter(({ permission }) => permission === undefined || !had.some((one) => one.permission === permission))
      .map((one) => ({ ...one, what: `${spec.Name}: ${one.what}` }));
  };
  return [
    ...networks.flatMap((network) => objectDenials(grant, 'network', network, undefined, view)),
    ...request.objects.flatMap(({ kind, name, labels }) =>
      reservedLabels(kind, labels).map((key) => ({ what: `${kind} ${name}: the label ${key}` })),
    ),
    ...wanted.flatMap(inService),
  ];
}

/** Judges a specification by the names of its secrets and configs, which `view` has as their IDs. */
function judge(grant: Grant, spec: LiveSpec, view: PolicyView): Denial[] {
  const named = (field: string): unknown =>
    (spec.TaskTemplate.ContainerSpec[`${field}s`] as Record<string, unknown>[] | undefined)?.map((use) => ({
      ...use,
      [`${field}ID`]: use[`${field}Name`],
    }));
  const body: unknown = JSON.parse(
    stringifyExact(withContainer(spec, { Secrets: named('Secret'), Configs: named('Config') })),
  );

  const current = view.services.find(({ Spec }) => Spec.Name === spec.Name);
  return serviceDenials(grant, body, current && v.parse(ApiObject, current), view);
}

/** Throws `forbidden` if Docker's client would put this computer's variables or files into a token's release. */
export function checkStoredFile({ file, number }: Release): void {
  const services = Object.values(file.services).filter((service) => extensionOf(service).spec === undefined);
  const rendered = services.map((service) => Object.entries(service).filter(([key]) => !key.startsWith('x-')));
  const hasVariable = JSON.stringify({ ...file, services: [rendered, Object.keys(file.services)] })
    .replaceAll('$$', '')
    .includes('$');
  const readsFile = [...services, ...Object.values(file.secrets), ...Object.values(file.configs)].some((one) =>
    Object.keys(one).some((key) => /file$|^extends$/i.test(key)),
  );
  if (hasVariable || readsFile)
    throw new BeltError(
      'forbidden',
      `A deploy token wrote release ${number}, and it refers to local variables or files`,
      { hint: cmd`belt stack token` },
    );
}
