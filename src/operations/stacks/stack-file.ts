/** Builds the stack file for a Compose project. */
import { createHash, createHmac } from 'node:crypto';

import { BeltError, cmd } from '../../errors.ts';
import { mapValues, type StackFile } from '../../planning/stacks/compose.ts';
import { needsOverlayMtu } from '../../planning/network/plan.ts';
import { convertProject, type StackObject } from '../../planning/stacks/convert.ts';
import { definitionOf } from '../../planning/stacks/diff.ts';
import { canonical, DEFINITION_LABEL } from '../../planning/stacks/live.ts';
import { pinServices } from '../../planning/stacks/pins.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type ComposeRequest, type LoadedProject, readCompose } from './read-compose.ts';

export interface BuiltStack {
  readonly file: StackFile;
  readonly objects: readonly StackObject[];
  readonly warnings: readonly string[];
}

export const shortDigest = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex').slice(0, 16);

/** Without `key`, the names of secrets end in a placeholder. Throws `config` with every reason not to deploy. */
export async function buildStack(
  ws: WorkspaceView,
  loaded: LoadedProject,
  key: Uint8Array | null,
): Promise<BuiltStack> {
  const secretDigest = (content: Uint8Array): string =>
    key === null ? 'KEYED-DIGEST' : createHmac('sha256', key).update(content).digest('hex');
  const cluster = ws.cluster();
  const plan = cluster.exists ? (await planCluster(ws, cluster.state)).plan : null;
  const { file, objects, warnings, refusals } = convertProject(loaded.project, {
    ...loaded,
    digest: (kind, content) => (kind === 'secret' ? secretDigest(content) : shortDigest(content)),
    mtu: plan !== null && needsOverlayMtu(plan) ? plan.mtu.overlay : null,
  });
  if (refusals.length > 0) {
    const reasons = refusals.length === 1 ? ` ${refusals[0]}` : refusals.map((reason) => `\n  ${reason}`).join('');
    throw new BeltError('config', `Cannot deploy stack ${loaded.project.name}:${reasons}`, {
      hint: cmd`belt stack config --help`,
    });
  }
  const pins = pinServices(file);
  return {
    file: pins.file,
    objects,
    warnings: [...loaded.warnings, ...warnings, ...pins.warnings],
  };
}

/** `belt stack config`. Needs no cluster, and does not build or upload images. */
export async function stackConfig(
  ws: WorkspaceView,
  request: ComposeRequest,
): Promise<Pick<BuiltStack, 'file' | 'warnings'>> {
  return buildStack(ws, await readCompose(ws, request), null);
}

/** Replaces image names, and labels each service with the digest of its definition. */
export function withImages(file: StackFile, images: ReadonlyMap<string, string>): StackFile {
  const services = mapValues(file.services, (own) => {
    const service = { ...own, image: images.get(own.image) ?? own.image };
    const labels = {
      ...service.deploy.labels,
      [DEFINITION_LABEL]: shortDigest(canonical(definitionOf(file, service))),
    };
    return { ...service, deploy: { ...service.deploy, labels } };
  });
  return { ...file, services };
}
