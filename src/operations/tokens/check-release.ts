/**
 * Judges a release by a token's grant before anything changes. For the token itself this only makes the refusal early
 * and complete. For a rollback to a release that a token wrote, it is the only check: an operator's requests pass.
 */
import * as v from 'valibot';
import { BeltError, cmd } from '../../errors.ts';
import { STACK_LABEL } from '../../planning/docker/objects.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import { referencesOf } from '../../planning/stacks/live.ts';
import { withContainer } from '../../planning/stacks/specification.ts';
import type { Grant } from '../../planning/tokens/grant.ts';
import {
  type SwarmObject,
  resolveObject,
  objectDenials,
  serviceDenials,
  ApiObject,
  describeDenials,
} from '../../planning/tokens/policy.ts';
import { stringifyExact } from '../../swarm/client/exact-json.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Release } from '../../swarm/stacks/releases.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { PlannedRelease } from '../stacks/plan-release.ts';
import { policyViewOf } from './manage-tokens.ts';

/** Throws `forbidden` with everything in the release that `grant` does not cover. */
export async function checkRelease(
  ws: Workspace,
  swarm: Swarm,
  { request, rendered }: PlannedRelease,
  grant: Grant,
): Promise<void> {
  if (rendered.services.size === 0) return;
  const live = await policyViewOf(ws, swarm);
  const specs = [...rendered.services.values()].map(({ spec }) => spec);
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
  const denials = [
    ...networks.flatMap((network) => objectDenials(grant, 'network', network, undefined, view)),
    ...specs.flatMap((spec) => {
      const named = (field: string): unknown =>
        (spec.TaskTemplate.ContainerSpec[`${field}s`] as Record<string, unknown>[] | undefined)?.map((use) => ({
          ...use,
          [`${field}ID`]: use[`${field}Name`],
        }));
      const body: unknown = JSON.parse(
        stringifyExact(withContainer(spec, { Secrets: named('Secret'), Configs: named('Config') })),
      );
      const current = live.services.find(({ Spec }) => Spec.Name === spec.Name);
      return serviceDenials(grant, body, current && v.parse(ApiObject, current), view).map((one) => ({
        ...one,
        what: `${spec.Name}: ${one.what}`,
      }));
    }),
  ];
  if (denials.length === 0) return;
  const who = grant === ws.choice.grant ? 'The deploy token' : 'The deploy token that wrote this release';
  throw new BeltError('forbidden', `${who} does not allow this: ${describeDenials(denials)}. No service was changed.`, {
    hint: cmd`belt stack token --help`,
  });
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
