/** Lets a rollback combine an earlier release with the current stored variables, such as a rotated password. */
import { BeltError } from '../../errors.ts';
import {
  escaped,
  mapValues,
  pick,
  type StackFile,
  type StackService,
  unescaped,
} from '../../planning/stacks/compose.ts';
import type { StackObject } from '../../planning/stacks/convert.ts';
import { environmentOf, inferBindings, planRebinding, type Rebinding } from '../../planning/variables/bindings.ts';
import { allValues, changedSince, type StackStore, type Values, valuesOf } from '../../planning/variables/store.ts';
import { storedFile } from '../../planning/variables/stored-files.ts';
import { variablesIn } from '../../planning/variables/usage.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { evaluateSettings } from './compose-probe.ts';
import type { ReleaseRequest } from './release-request.ts';
import { keyedDigest, shortDigest, withImages } from './stack-file.ts';

export type VariableChoice = 'current' | 'release';

interface Rollback {
  readonly target: Pick<Release, 'number' | 'file' | 'origin'>;
  /** The file of the release that runs. */
  readonly live: StackFile | undefined;
  readonly store: StackStore;
  /** Reads the key for the names of secrets. */
  readonly readKey: () => Promise<Uint8Array>;
  readonly choice: VariableChoice | undefined;
}

type Chosen = Pick<ReleaseRequest, 'file' | 'objects' | 'origin'>;

const interpolated = (store: StackStore): Values => (valuesOf(store).size > 0 ? valuesOf(store) : allValues(store));

async function rebindService(
  ws: WorkspaceView,
  service: StackService,
  { settings: { test, ...settings }, environment: fromFiles }: Rebinding['services'][string],
  values: Values,
): Promise<StackService> {
  const written = { ...settings, healthcheck: test && { test } };
  const read = variablesIn(written).length === 0 ? undefined : await evaluateSettings(ws, written, values);

  const literals = mapValues(Object.fromEntries(fromFiles), escaped);
  const environment = { ...environmentOf(service), ...literals, ...read?.environment };
  return {
    ...service,
    ...pick(read, ['command', 'entrypoint']),
    ...(Object.keys(environment).length > 0 && { environment }),
    ...(read?.healthcheck && { healthcheck: { ...Object(service['healthcheck']), ...read.healthcheck } }),
    labels: { ...service.labels, ...read?.labels },
  };
}

async function contentOf(
  ws: WorkspaceView,
  store: StackStore,
  { file, template }: Rebinding['objects'][number],
): Promise<Buffer> {
  if (file !== undefined) return Buffer.from(storedFile(store, file).text);
  const read = await evaluateSettings(ws, { environment: { CONTENT: template } }, interpolated(store));
  return Buffer.from(unescaped(read?.environment['CONTENT'] ?? ''));
}

async function rebind(
  ws: WorkspaceView,
  { target, store, readKey }: Rollback,
  plan: Rebinding,
): Promise<Omit<Chosen, 'origin'>> {
  const file = structuredClone(target.file);
  for (const [name, service] of Object.entries(file.services)) {
    const own = plan.services[name];
    if (own !== undefined) file.services[name] = await rebindService(ws, service, own, interpolated(store));
  }

  const objects: StackObject[] = [];
  for (const object of plan.objects) {
    const { kind, key, labels, templateDriver } = object;
    const declared = file[`${kind}s`][key];
    if (declared?.name === undefined) continue;

    const content = await contentOf(ws, store, object);
    const digest = kind === 'secret' ? keyedDigest(await readKey(), content) : shortDigest(content);
    declared.name = declared.name.replace(/[0-9a-f]{16}$/, '') + digest;
    objects.push({ kind, name: declared.name, content, labels, templateDriver });
  }
  return { file: withImages(file, new Map()), objects };
}

/** Throws `usage` without an answer. An earlier value may be a rotated password, and a current one the fault. */
async function usesCurrent(
  ws: WorkspaceView,
  { target, choice }: Rollback,
  names: readonly string[],
): Promise<boolean> {
  const fact = `Stored variables changed since release ${target.number}: ${names.join(', ')}.`;
  if (choice !== undefined) {
    ws.tell(
      'stack_note',
      `${fact} The rollback uses ${choice === 'current' ? 'the current' : "that release's"} values.`,
    );
    return choice === 'current';
  }

  const message = `${fact} Keep the current values? (Recommended: yes)`;
  const answer = await ws.listener.choose?.({ code: 'current_variables', message, default: true });
  if (answer != null) return answer;

  throw new BeltError('usage', `${fact} Nothing was changed.`, {
    hint: 'Pass --variables current to keep the current values, or --variables release to restore the earlier ones.',
  });
}

/** Names the stored variables that have changed since the target, and returns the release with the chosen values. */
export async function chooseVariables(ws: WorkspaceView, rollback: Rollback): Promise<Chosen> {
  const {
    target: { file, origin, number },
    store,
    live,
  } = rollback;
  const asRecorded = { file, objects: [], origin };
  const { revision = 0, unstored = [], bindings } = origin?.stored ?? {};
  const changed = changedSince(store, revision);
  if (changed.length === 0) return asRecorded;

  const values = new Map([...allValues(store)].filter(([name]) => changed.includes(name)));
  const plan = planRebinding(bindings ?? inferBindings(file, live, values), store, { revision, unstored });
  const isInferred = bindings === undefined;
  const names = isInferred && revision > 0 ? changed : [...new Set([...plan.applied, ...plan.staying])];
  if (names.length === 0) return asRecorded;

  const staying = `${plan.staying.join(', ')} returns to its value of release ${number} where it is unset or is part of the release, as in an image or a port`;
  const hasChoice = isInferred || plan.applied.length > 0;
  if (hasChoice && !(await usesCurrent(ws, rollback, names))) return asRecorded;

  if (plan.staying.length > 0) ws.tell('stack_warning', `The stored variable ${staying}`);
  if (isInferred)
    ws.tell(
      'stack_warning',
      `Release ${number} does not record where it uses variables, so belt can only update its environment. Check the plan for commands and secrets.`,
    );
  if (plan.applied.length === 0) return asRecorded;

  const isCurrent = origin !== undefined && !isInferred && plan.staying.length === 0;
  const stored = { revision: store.revision, unstored, bindings };
  return { ...(await rebind(ws, rollback, plan)), origin: isCurrent ? { ...origin, stored } : origin };
}
