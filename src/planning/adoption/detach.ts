/** Finds what in a swarm depends on belt, and so must be resolved before belt is removed. Pure. */
import { cmd, type Command } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import type { ApiService, ApiSpec } from '../docker/objects.ts';
import { storedDigest } from '../images/reference.ts';
import { listSome } from '../volumes/messages.ts';
import { stoppedIn, describeStopped } from '../volumes/stopped.ts';

/** A reason to refuse, with the command that resolves it. */
export interface DetachBlocker {
  readonly message: string;
  readonly command: Command;
}

export interface DetachView {
  readonly hasAutolock: boolean;
  readonly services: readonly ApiService[];
  /** Holds that cannot be released, because the tasks are not back on these nodes. */
  readonly waiting: readonly { readonly service: string; readonly nodes: readonly string[] }[];
}

/** An image of belt's store that a service refers to. */
export interface NeededImage {
  readonly reference: string;
  readonly services: readonly string[];
  /** The CPUs that run it, empty for all. Null if only a rollback would use it. */
  readonly architectures: readonly string[] | null;
}

export const MESH_BLOCKER: DetachBlocker = {
  message: "The engines connect over belt's WireGuard mesh",
  command: cmd`belt network migrate private --dry-run`,
};

export function detachBlockers({ services, waiting }: DetachView): DetachBlocker[] {
  return [
    ...waiting.map(({ service, nodes }) => ({
      message: `Service ${service} is held for ${compressNames(nodes)}, which has its data`,
      command: cmd`belt swarm activate ${compressNames(nodes)}`,
    })),
    ...services.flatMap(({ Spec }) => {
      const stopped = stoppedIn(Spec.Labels);
      return stopped === null
        ? []
        : { message: `Service ${Spec.Name} is ${describeStopped(stopped)}`, command: cmd`belt volume ls` };
    }),
  ];
}

export function neededImages(services: readonly ApiService[]): NeededImage[] {
  const imageOf = (spec: ApiService['PreviousSpec']): string => spec?.TaskTemplate.ContainerSpec?.Image ?? '';
  const all = new Set(services.flatMap(({ Spec, PreviousSpec }) => [imageOf(Spec), imageOf(PreviousSpec)]));
  return [...all]
    .filter((reference) => storedDigest(reference) !== null)
    .map((reference) => {
      const users = services.filter(({ Spec }) => imageOf(Spec) === reference).map(({ Spec }) => Spec);
      const lists = users.map(({ TaskTemplate }) =>
        (TaskTemplate.Placement?.Platforms ?? []).flatMap(({ Architecture }) => Architecture || []),
      );
      const limited = lists.some(({ length }) => length === 0) ? [] : lists.flat();
      return { reference, services: users.map(({ Name }) => Name), architectures: users.length === 0 ? null : limited };
    });
}

/** Whether a node with this CPU must have the image. Nodes and images use different names for one CPU. */
export function requiresImage({ architectures }: NeededImage, arch: string): boolean {
  const canonical = (name: string): string => name.replace('x86_64', 'amd64').replace('aarch64', 'arm64');
  return (
    architectures !== null && (architectures.length === 0 || architectures.map(canonical).includes(canonical(arch)))
  );
}

/** What works differently afterwards, as sentences. */
export function detachWarnings({ services, hasAutolock }: DetachView): string[] {
  const named = (fits: (spec: ApiSpec) => boolean): string[] =>
    services.filter(({ Spec }) => fits(Spec)).map(({ Spec }) => Spec.Name);
  const about = (names: readonly string[], text: string): string[] =>
    names.length === 0 ? [] : [`${listSome(names)}: ${text}`];
  return [
    ...about(
      neededImages(services).flatMap((image) => image.services),
      'the image is in no registry, so belt copies it to every node. Push it to a registry before you add nodes or run docker image prune --all.',
    ),
    ...about(
      named(({ Labels }) => Labels['belt.schedule'] !== undefined),
      'the job will no longer run on its schedule.',
    ),
    ...about(
      named(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Image.includes('/belt-exporter@') === true),
      "the exporter reads belt's agents, so its metrics and alerts end.",
    ),
    ...(hasAutolock
      ? [
          'Autolock is enabled, and only you can unlock a restarted manager. Save the output of docker swarm unlock-key.',
        ]
      : []),
    "Healing and rollbacks require belt. The release history stays in Docker's configs.",
  ];
}
