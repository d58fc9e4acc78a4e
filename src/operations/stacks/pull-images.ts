/** Brings images to nodes ahead of a step that interrupts a site, so that the interruption stays short. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { BeltError } from '../../errors.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { pullOn } from '../engines/docker-stack.ts';
import { nodeEngine } from '../servers/node-engine.ts';
import { prepareImages } from './build-images.ts';
import { loadProject } from './load-project.ts';
import { type ComposeRequest, messagesIn } from './run-compose.ts';
import { buildStack } from './stack-file.ts';
import { resolveImages } from './stack-images.ts';

/** Pulls the images that the node lacks. Throws `failed`. */
export async function pullImages(ws: Workspace, swarm: Swarm, node: string, images: Iterable<string>): Promise<void> {
  for (const image of images) {
    if ((await nodeEngine(swarm, node).get(`/images/${encodeURI(image)}/json`)) !== null) continue;
    const { code, stderr } = await ws.during('copy', `pulling ${image.split('@')[0]} on ${node}`, null, () =>
      pullOn(ws, swarm, node, image),
    );
    if (code !== 0)
      throw new BeltError('failed', `Failed to pull ${image} on ${node}: ${messagesIn(stderr).at(-1)}`, {
        machine: node,
        hint: { rerun: true },
      });
  }
}

/** Uploads the images of one of belt's own projects if required, and pulls them on the nodes. Deploys nothing. */
export async function pullBuiltIn(
  ws: Workspace,
  swarm: Swarm,
  compose: ComposeRequest,
  names: readonly string[],
): Promise<void> {
  const nodes = await readDockerNodes(swarm);
  const { loaded } = await loadProject(ws, compose, { storeOf: async () => null, override: false, asks: false });
  const { file } = await buildStack(ws, loaded, null, nodes);

  const { images } = await prepareImages(ws, loaded, file, nodes, { build: false, dryRun: false });
  const withResolved = await resolveImages(ws, swarm, loaded.project.name, images, { dryRun: false, pull: false });
  const references = Object.values(withResolved(file).services).map(
    (service) => extensionOf(service).resolved?.reference ?? service.image,
  );

  await eachOf(names, (node) => pullImages(ws, swarm, node, references));
}
