/** The user data of new machines, checked in the same way for `plan`, `--dry-run` and the real run. */
import { existsSync, statSync } from 'node:fs';

import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError, cmd } from '../../errors.ts';
import { readUserText } from '../../files/user-text.ts';
import { SPEC_TAG } from '../../machines/machine.ts';
import { PLAIN_MARK } from '../../planning/groups/setup-state.ts';
import { createInjectedKey, type InjectedKey } from '../../provision/injected-key.ts';
import { generateSshKeyPair } from '../../ssh/key-pair.ts';
import { clusterFiles, clusterPublicKey } from '../../state/cluster.ts';
import { cloudInitFile } from '../../workspace/cloud-init-file.ts';
import { hasHook } from '../../workspace/hooks.ts';
import { engineSpec } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from './create-request.ts';

type Request = Pick<ResolvedRequest, 'driver' | 'settings' | 'options'>;
/** Each call generates another temporary host key. `preparation` is a shell command. */
type Generate = (preparation?: string) => InjectedKey;

/** The user that belt logs in as, or null for the image's default user. */
function sshUserOf({ driver, options }: Request): string | null {
  return driver.name === 'docker' ? 'root' : ((options['ssh_user'] as string | undefined) ?? null);
}

/** Behind a bastion, a machine sees another address. */
function operatorsOf({ options, settings }: Request): readonly string[] {
  return settings.top.ssh_proxy === undefined ? ((options['allow_from'] as string[] | undefined) ?? []) : [];
}

/** Azure creates `ssh_user` itself, and every cloud gives root the keys. */
const createsUser = (request: Request): boolean =>
  request.driver.name !== 'azure' && (sshUserOf(request) ?? 'root') !== 'root';

async function mergerFor(file: string | undefined, request: Request): Promise<(userData: string) => string> {
  if (file === undefined && !createsUser(request)) return (userData) => userData;

  const { mergeCloudInit, requireUsableCloudInit } = await import('../../provision/cloud-init.ts');
  const sshUser = sshUserOf(request);
  if (file === undefined) return (userData) => mergeCloudInit(userData, '#cloud-config\n', '', sshUser);

  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
    throw new BeltError('config', `cloud_init: file ${file} not found`, {
      hint: { rerun: true, text: 'Create the file or correct its path, and rerun the command.' },
    });
  const text = readUserText(file);
  requireUsableCloudInit(text, file, sshUser, operatorsOf(request));
  return (userData) => mergeCloudInit(userData, text, file, sshUser);
}

const extraKeys = ({ settings }: Request): string[] => (settings.top.ssh_keys?.value as string[] | undefined) ?? [];

const limitOf = ({ driver }: Request): number => DRIVERS[driver.name]?.userDataMax ?? Number.POSITIVE_INFINITY;

const describeLimit = (request: Request): string =>
  `the limit of ${limitOf(request).toLocaleString('en')} bytes on ${request.driver.name}`;

async function generatorFor(ws: WorkspaceView, request: Request): Promise<Generate> {
  const merge = await mergerFor(cloudInitFile(ws, request.settings), request);
  const files = clusterFiles(ws.home, ws.clusterName);
  // A new cluster has no key yet. This one has the same length.
  const own = existsSync(files.sshPublicKey)
    ? clusterPublicKey(files)
    : generateSshKeyPair(`belt-${ws.clusterName}`).publicKey;

  return (preparation) => {
    const { hostKey, userData } = createInjectedKey([own, ...extraKeys(request)], preparation);
    return { hostKey, userData: merge(userData) };
  };
}

/** Throws `config` if the `cloud_init` file is invalid, or if the user data is too large even without the preparation. */
export async function checkUserData(ws: WorkspaceView, request: Request): Promise<void> {
  const file = cloudInitFile(ws, request.settings);
  if (!request.driver.abilities.userData || (file === undefined && extraKeys(request).length === 0)) return;

  const { userData } = (await generatorFor(ws, request))();
  await DRIVERS[request.driver.name]?.ignoredUserData?.(userData);
  const bytes = Buffer.byteLength(userData);
  if (bytes <= limitOf(request)) return;

  const message = `The user data (${bytes} bytes) exceeds ${describeLimit(request)}. Shorten ${file ?? 'ssh_keys'}.`;
  throw new BeltError('config', message, { hint: cmd`belt cluster config` });
}

/** Returns the function that generates each order's user data. Reports what that user data leaves out. */
export async function userDataOf(ws: WorkspaceView, request: ResolvedRequest): Promise<() => InjectedKey> {
  const generate = await generatorFor(ws, request);
  await warnOfIgnoredKeys(ws, request, generate);

  const preparation = await preparationFor(ws, request);
  if (preparation === undefined || Buffer.byteLength(generate(preparation).userData) <= limitOf(request))
    return () => generate(preparation);

  reportSkipped(ws, `the user data would exceed ${describeLimit(request)}`);
  return () => generate();
}

async function warnOfIgnoredKeys(ws: WorkspaceView, request: Request, generate: Generate): Promise<void> {
  const { name } = request.driver;
  const file = cloudInitFile(ws, request.settings);
  const ignored = file === undefined ? [] : ((await DRIVERS[name]?.ignoredUserData?.(generate().userData)) ?? []);
  if (ignored.length > 0)
    ws.tell('no_cloud_init', `Ignoring ${ignored.join(', ')} in ${file}, which the ${name} driver does not support`);
}

/** The command that prepares a machine at its first boot, or undefined if the machines stay bare. */
async function preparationFor(ws: WorkspaceView, { settings, ask }: ResolvedRequest): Promise<string | undefined> {
  const becomesNode = ask.tags?.[SPEC_TAG]?.startsWith(PLAIN_MARK) !== true;
  if (settings.top.install_at_boot?.value === false || !becomesNode) return undefined;
  if (hasHook(ws.home, 'pre-bootstrap')) return reportSkipped(ws, 'the hook pre-bootstrap must run first');

  const [{ preparationCommand, secretSetting }, { npmRegistry }] = await Promise.all([
    import('../../bootstrap/preparation.ts'),
    import('../../bootstrap/runtime-download.ts'),
  ]);
  const engine = await engineSpec(ws);
  const secret = secretSetting(engine);
  if (secret !== null) return reportSkipped(ws, `${secret} may contain a secret, which user data would expose`);

  const mayReboot = settings.top.cloud_init !== undefined;
  return preparationCommand({ engine, registry: await npmRegistry(), mayReboot });
}

function reportSkipped(ws: WorkspaceView, reason: string): undefined {
  ws.tell('preparation_skipped', `Skipping the preparation at boot, because ${reason}`);
}
