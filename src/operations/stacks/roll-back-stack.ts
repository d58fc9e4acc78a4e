/** `belt stack rollback`. */
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { extended, extensionOf, mapValues, type StackFile } from '../../planning/stacks/compose.ts';
import { readCatalog } from '../../swarm/images/catalog.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireEngines } from '../engines/require-engines.ts';
import { checkStackName } from './read-compose.ts';
import { type Deployment, runRelease } from './run-release.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { withinTimeout } from '../../workspace/deadline.ts';
import { requireGranted } from './require-granted.ts';
import { trustedKeys, verifySignature } from './signed-images.ts';
import { warnOfStoredKeys } from '../keys/stored-images.ts';
import type { DeployOptions } from './deploy-options.ts';
import { currentRelease } from '../../planning/stacks/release-changes.ts';
import { EMPTY_STORE, type StackStore } from '../../planning/variables/store.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { secretNamingKey } from '../../swarm/stacks/objects.ts';
import { readStore } from '../../swarm/stacks/variables.ts';
import type { ReleaseRequest } from './release-request.ts';
import { chooseVariables, type VariableChoice } from './rollback-variables.ts';

export interface RollbackOptions extends DeployOptions {
  /** The values of the stored variables that have changed since that release. By default, belt asks. */
  readonly variables?: VariableChoice | undefined;
}

/** Deploys an earlier release again: `number`, or the successful one before the current state. */
export function rollBackStack(
  whole: Workspace,
  stack: string,
  number: number | undefined,
  choice: RollbackOptions,
): Promise<Deployment> {
  requireEngines(whole);
  checkStackName(stack);
  requireGranted(whole, stack);
  return withinTimeout(whole, choice, (unleased, deadline) =>
    withHooks(unleased, { rollback: [stack] }, () =>
      runRelease(unleased, { ...choice, stack, deadline }, (ws, swarm) =>
        describeRollback(ws, swarm, { ...choice, stack, number }),
      ),
    ),
  );
}

async function describeRollback(
  ws: Workspace,
  swarm: Swarm,
  { stack, number, variables }: RollbackOptions & { readonly stack: string; readonly number: number | undefined },
): Promise<ReleaseRequest> {
  const releases = await readReleases(swarm, stack);
  const target = rollbackTarget(stack, releases, number);
  const { grant, commit, deployed } = target;

  const { file, objects, origin } = await chooseVariables(ws, {
    target,
    live: currentRelease(releases)?.file,
    store: await readVariables(ws, swarm, stack, variables),
    readKey: () => secretNamingKey(swarm, false),
    choice: variables,
  });
  if (grant !== undefined) (await import('./check-release.ts')).checkStoredFile({ ...target, file });

  // The digest that Docker resolved then, because a tag may have moved since.
  const services = mapValues(file.services, (service, name) => {
    const { reference = service.image, platforms = [] } = extensionOf(service).resolved ?? {};
    return extended(service, { resolved: { reference: deployed[name]?.image ?? reference, platforms } });
  });
  await verifyImages(ws, swarm, stack, services);
  await checkStoredImages(ws, swarm, services);

  return {
    stack,
    file: { ...file, services },
    objects,
    description: `roll back to release ${target.number}${file === target.file ? '' : ' with the current variables'}`,
    keep: async (absent) => absent.filter((name) => Object.hasOwn(deployed, name)),
    isRollback: true,
    rollbackTo: target.number,
    origin,
    grant,
    commit,
  };
}

/** Unreadable variables do not block a return to the release's own values. */
async function readVariables(
  ws: Workspace,
  swarm: Swarm,
  stack: string,
  choice: VariableChoice | undefined,
): Promise<StackStore> {
  try {
    return (await readStore(swarm, stack)).store;
  } catch (error) {
    if (choice === 'current' || !isBeltError(error, 'state_newer')) throw error;
    ws.tell('stack_warning', `Cannot check which stored variables have changed: ${error.message}`);
    return EMPTY_STORE;
  }
}

async function verifyImages(
  ws: Workspace,
  swarm: Swarm,
  stack: string,
  services: StackFile['services'],
): Promise<void> {
  const keysOf = await trustedKeys(ws, { isRollback: true });
  const running = (await readLiveServices(swarm, stack)).map(({ Spec }) => Spec.TaskTemplate.ContainerSpec.Image);
  const images = Object.values(services).map((service) => extensionOf(service).resolved?.reference ?? '');
  for (const image of new Set(images))
    if (keysOf(image).length > 0 && !running.includes(image)) await verifySignature(ws, image, keysOf(image));
}

async function checkStoredImages(ws: Workspace, swarm: Swarm, services: StackFile['services']): Promise<void> {
  const used = new Set(Object.values(services).map(({ image }) => storedDigest(image)));
  const stored = (await readCatalog(swarm)).filter(({ digest }) => used.has(digest));
  await warnOfStoredKeys(ws, swarm, stored);

  for (const [name, { image }] of Object.entries(services))
    if (storedDigest(image) !== null && !stored.some(({ digest }) => digest === storedDigest(image)))
      ws.tell(
        'stack_warning',
        `The cluster no longer stores the image of service ${name}, so only nodes that still have it can run it`,
      );
}

function rollbackTarget(stack: string, releases: readonly Release[], number: number | undefined): Release {
  const deployed = releases.filter(({ status }) => status === 'deployed');
  const last = releases.findLast(({ status }) => status !== 'rolled back');
  // A rerun of an interrupted rollback has the same target.
  const resumed = last?.status === 'deploying' ? last.rollbackTo : undefined;
  const wanted = number ?? resumed;
  const target =
    wanted === undefined ? deployed.findLast((one) => one !== last) : deployed.find((one) => one.number === wanted);
  if (target !== undefined) return target;
  const what = wanted === undefined ? 'earlier successful release' : `successful release ${wanted}`;
  throw new BeltError('failed', `Stack ${stack} has no ${what}`, {
    hint: releases.length === 0 ? cmd`belt stack ls` : cmd`belt stack history ${stack}`,
  });
}
