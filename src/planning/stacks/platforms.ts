/** Matches images to the CPUs of the nodes. A platform is written as `linux/arm64`. Pure. */
import { satisfiesConstraint } from '../tasks/place.ts';
import type { DockerNode } from '../tasks/workload.ts';
import { isPin } from '../volumes/pin-label.ts';
import type { StackService } from './compose.ts';

const ARCHITECTURES: Readonly<Record<string, string>> = {
  x86_64: 'amd64',
  'x86-64': 'amd64',
  aarch64: 'arm64',
  i386: '386',
};
/** The 64-bit platform that also runs a 32-bit one. */
const RUNS_ON: Readonly<Record<string, string>> = { 'linux/386': 'linux/amd64', 'linux/arm': 'linux/arm64' };

/** Drops the variant, which Swarm does not compare, and uses the names that images have. */
export function platformOf(text: string): string {
  const [os, arch = ''] = (text.includes('/') ? text : `linux/${text}`).toLowerCase().split('/');
  return `${os}/${ARCHITECTURES[arch] ?? arch}`;
}

export const platformsOf = (nodes: readonly DockerNode[]): string[] =>
  [...new Set(nodes.filter(({ arch }) => arch !== '').map(({ os, arch }) => platformOf(`${os}/${arch}`)))].toSorted();

/** The platforms of the nodes that can run an image. Empty if the image's platforms are not known. */
export const hostsOf = (platforms: readonly string[]): string[] => [
  ...new Set(platforms.map((one) => RUNS_ON[one] ?? one)),
];

/** The platforms of the nodes that meet the service's constraints. Drained nodes count only if there is no other. */
export function eligiblePlatforms({ deploy }: StackService, nodes: readonly DockerNode[]): string[] {
  const constraints = (deploy.placement?.constraints ?? []).filter(
    // The label of a new volume is set later.
    (one) => !isPin(one) || nodes.some((node) => satisfiesConstraint(node, one)),
  );
  const matching = nodes.filter((node) => constraints.every((one) => satisfiesConstraint(node, one)));
  const active = matching.filter(({ availability }) => availability !== 'drain');
  return platformsOf(active.length > 0 ? active : matching);
}

export const isRunnable = (image: readonly string[], nodes: readonly string[]): boolean =>
  image.length === 0 || nodes.length === 0 || hostsOf(image).some((one) => hostsOf(nodes).includes(one));
