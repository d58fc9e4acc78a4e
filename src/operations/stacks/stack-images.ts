/** Decides where each image of a stack comes from: a registry, the cluster's store, or this computer. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { digestOf, imageReference, repositoryOf, storedDigest, tagOf } from '../../planning/images/reference.ts';
import { isSameImage } from '../../planning/stacks/compare.ts';
import { extended, extensionOf, mapValues, type StackFile } from '../../planning/stacks/compose.ts';
import { DEFINITION_LABEL, type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { hostsOf, isRunnable, platformOf } from '../../planning/stacks/platforms.ts';
import { NOT_FOUND, RATE_LIMITED } from '../../swarm/client/engine-call.ts';
import { quorumError } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readCatalog } from '../../swarm/images/catalog.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { Digest, type StoredImage } from '../../swarm-agent/protocol/images.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { identityOf } from '../engines/local-image.ts';
import { storedPlatforms, uploadImages } from '../images/push-images.ts';
import type { StackImage } from './build-images.ts';
import { registryLogins } from './render-stack.ts';
import { verifySignature } from './signed-images.ts';
import { withImages } from './stack-file.ts';
import { type RunningProject, runningImage } from '../../planning/servers/container-spec.ts';

/** Empty `platforms` are not known. */
interface Resolved {
  readonly reference: string;
  readonly platforms: readonly string[];
}

interface Source {
  readonly image: StackImage;
  readonly from: 'registry' | 'store' | 'upload';
  /** By service, because services that share a tag may run different digests of it. */
  readonly resolved: ReadonlyMap<string, Resolved>;
}

const Distribution = v.object({
  Descriptor: v.object({ digest: Digest }),
  Platforms: v.nullish(
    v.array(v.object({ os: v.optional(v.string(), ''), architecture: v.optional(v.string(), '') })),
    [],
  ),
});

export interface ImageOptions {
  readonly dryRun: boolean;
  /** Follow tags that have moved. */
  readonly pull: boolean;
  /** The Compose project that the stack replaces, whose digests stay like deployed ones. */
  readonly running?: RunningProject | null;
  /** The project's directory and build contexts, whose env files no image may contain. */
  readonly folders?: readonly string[];
}

/**
 * Checks every image's platforms and signature, uploads the local ones, and returns a function that puts the results
 * into a stack file. A dry run uploads nothing, and marks what it would upload or build. Throws `config` and `refused`.
 */
export async function resolveImages(
  ws: Workspace,
  swarm: Swarm,
  stack: string,
  images: readonly StackImage[],
  options: ImageOptions,
): Promise<(file: StackFile) => StackFile> {
  // The source of an image that the project builds does not depend on what is deployed.
  const isAllBuilt = images.every(({ builtBy }) => builtBy.length > 0);
  const [catalog, services] = await Promise.all([readCatalog(swarm), isAllBuilt ? [] : readLiveServices(swarm, stack)]);
  const live = new Map(services.map(({ Spec }) => [shortName(Spec), Spec]));
  const resolver = new Resolver(ws, swarm, { ...options, images, catalog, live });
  const outcomes = await runAll(images, (image) => resolver.sourceOf(image), {
    limit: 8,
    signal: ws.signal,
    nameOf: ({ name }) => name,
  });
  throwFailure(outcomes);
  const sources = outcomes.flatMap((one) => (one.ok ? one.value : []));
  checkPlatforms(ws, sources);
  const stored = new Map(
    sources.flatMap(({ image, from, resolved }) =>
      from === 'registry' ? [] : [...resolved.values()].map(({ reference }) => [image.name, reference] as const),
    ),
  );
  const uploads = new Map(
    sources.flatMap(({ image, from }) =>
      from === 'upload' && !options.dryRun ? [[image.name, image.local] as const] : [],
    ),
  );
  for (const { name, reference } of await uploadImages(ws, swarm, uploads, {
    listed: catalog,
    folders: options.folders,
  }))
    stored.set(name, reference);
  return (file) => {
    const resolvedServices = mapValues(file.services, (service, name) => {
      const source = sources.find(({ resolved }) => resolved.has(name));
      const { reference = service.image, platforms = [] } = source?.resolved.get(name) ?? {};
      const chosen = extensionOf(service).extras?.platform === undefined ? undefined : source?.image.users.get(name);
      const hosts = hostsOf(chosen?.length === 1 ? chosen : platforms);
      return extended(service, { resolved: { reference: stored.get(service.image) ?? reference, platforms: hosts } });
    });
    return withImages({ ...file, services: resolvedServices }, stored);
  };
}

function checkPlatforms(ws: Workspace, sources: readonly Source[]): void {
  const refusals: string[] = [];
  for (const { image, from, resolved } of sources)
    for (const [service, { platforms }] of resolved) {
      const nodes = image.users.get(service) ?? [];
      const lacking = nodes.filter((one) => !isRunnable(platforms, [one])).join(', ');
      const subject = `Image ${image.name} of service ${service} is for ${platforms.join(', ')}`;
      const advice = image.builtBy.length > 0 ? ' Deploy without --no-build to build it for them.' : '';
      if (!isRunnable(platforms, nodes)) refusals.push(`${subject}, but its nodes are ${lacking}.`);
      else if (lacking !== '' && from !== 'registry')
        ws.tell('stack_warning', `${subject}, so it cannot run on the ${lacking} nodes.${advice}`);
    }
  if (refusals.length > 0)
    throw new BeltError('config', `${refusals.join('\n')} Nothing was changed.`, {
      hint: "Use an image for the nodes' CPU. With build: and buildx, belt builds it for them, or for the service's platform:.",
    });
}

interface Known extends ImageOptions {
  readonly images: readonly StackImage[];
  readonly catalog: readonly StoredImage[];
  readonly live: ReadonlyMap<string, LiveSpec>;
}

class Resolver {
  readonly #ws: Workspace;
  readonly #swarm: Swarm;
  readonly #known: Known;
  #logins: ReturnType<typeof registryLogins> | undefined;

  constructor(ws: Workspace, swarm: Swarm, known: Known) {
    [this.#ws, this.#swarm, this.#known] = [ws, swarm, known];
  }

  async sourceOf(image: StackImage): Promise<Source> {
    const [{ name, builtBy, local, users, keys }, { catalog, live }] = [image, this.#known];
    const source = (from: Source['from'], reference: string, platforms: readonly string[]): Source => ({
      image,
      from,
      resolved: new Map([...users.keys()].map((service) => [service, { reference, platforms }])),
    });
    if (keys.length > 0) return this.#fromRegistry(image);
    const named = catalog.findLast(
      (one) => [name, `${name}:latest`].includes(one.name) || `${one.name}:latest` === name,
    );
    if (local.length > 0) {
      if (builtBy.length === 0 && named === undefined && (await this.#isInRegistry(image)))
        return this.#fromRegistry(image);
      const digest = catalog.find(({ id }) => id === identityOf(local))?.digest;
      const platforms = local.map(({ platform }) => platform);
      return source(
        'upload',
        digest === undefined ? `${name} (to be uploaded)` : imageReference({ name, digest }),
        platforms,
      );
    }
    if (builtBy.length > 0) return source('store', `${name} (to be built)`, []);
    const reference = named === undefined ? name : imageReference({ name, digest: named.digest });
    const foreign = [...this.#deployed(image, name).keys()].filter((one) => !live.get(one)?.Labels[DEFINITION_LABEL]);
    if (storedDigest(reference) === null || foreign.length === users.size) return this.#fromRegistry(image);
    const deployed = this.#deployed(image, reference);
    if (deployed.size === users.size)
      return {
        image,
        from: 'store',
        resolved: new Map([...deployed].map(([user, own]) => [user, { ...own, reference }])),
      };
    return source('store', reference, await storedPlatforms(this.#ws, this.#swarm, digestOf(reference)));
  }

  /** What the image's services run now, for those that run `reference`. */
  #deployed({ users }: StackImage, reference: string): Map<string, Resolved> {
    const entries = [...users].flatMap(([service, nodes]) => {
      const { ContainerSpec, Placement } = this.#known.live.get(service)?.TaskTemplate ?? {};
      if (
        ContainerSpec === undefined ||
        !isSameImage(ContainerSpec.Image, reference) ||
        repositoryOf(ContainerSpec.Image) !== repositoryOf(reference)
      )
        return [];
      const listed = (Placement?.Platforms ?? []).filter(({ OS, Architecture }) => OS !== 'unknown' && Architecture);
      const platforms = listed.map(({ OS, Architecture }) => platformOf(`${OS}/${Architecture}`));
      // An earlier `platform:` may have narrowed the list, so it is only trusted if it covers all nodes.
      const isCovered = nodes.every((one) => isRunnable(platforms, [one]));
      if (!isCovered && storedDigest(reference) !== null) return [];
      return [[service, { reference: ContainerSpec.Image, platforms }] as const];
    });
    return new Map(entries);
  }

  /** The digests of this image's tag that Compose containers run, by service. */
  #underCompose({ name, users }: StackImage): Map<string, Resolved> {
    const entries = [...users.keys()].flatMap((service) => {
      const [running] = this.#known.running?.services.get(service) ?? [];
      if (running?.image == null || digestOf(name) !== '') return [];

      const reference = runningImage(running);
      const platforms = [platformOf(`${running.image.Os}/${running.image.Architecture}`)];
      return digestOf(reference) !== '' && isSameImage(reference, name)
        ? [[service, { reference, platforms }] as const]
        : [];
    });
    return new Map(entries);
  }

  /** A deployed tag keeps its digest, also for a new service that shares it, unless tags are followed. */
  async #fromRegistry(image: StackImage): Promise<Source> {
    const { name, users, keys } = image;
    const follows = (this.#known.pull || image.followsTag) && digestOf(name) === '';
    const deployed = [...this.#underCompose(image), ...this.#deployed(image, name)].filter(
      ([, { reference }]) => !follows && (keys.length === 0 || digestOf(reference) !== ''),
    );
    const resolved = new Map(deployed);
    const answers = new Map<string, Resolved | BeltError>();
    for (const [service, nodes] of users) {
      const own = resolved.get(service);
      if (own !== undefined && nodes.every((one) => isRunnable(own.platforms, [one]))) continue;
      const reference = (own ?? deployed[0]?.[1])?.reference ?? name;
      const found = answers.get(reference) ?? (await this.#lookUp(name, reference));
      answers.set(reference, found);
      if (isBeltError(found) && own === undefined && (follows || (keys.length > 0 && digestOf(reference) === '')))
        throw new BeltError('failed', `Failed to look up image ${name}: ${found.message}. Nothing was changed.`, {
          hint: cmd`docker manifest inspect ${name}`,
        });
      // Without a registry, the nodes may still have the image.
      resolved.set(service, isBeltError(found) ? (own ?? { reference, platforms: [] }) : found);
    }
    if (keys.length > 0)
      for (const reference of new Set([...resolved.values()].map((one) => one.reference)))
        await verifySignature(this.#ws, reference, keys);
    return { image, from: 'registry', resolved };
  }

  /** Asks the registry through a manager, with this computer's login for image `name`. */
  async #lookUp(name: string, reference: string): Promise<Resolved | BeltError> {
    const swarm = this.#swarm;
    this.#logins ??= registryLogins(
      this.#ws,
      this.#known.images.map((image) => image.name),
    );
    const [logins, survey] = await Promise.all([this.#logins, swarm.survey()]);
    const manager = survey.leader ?? survey.reachable[0];
    if (manager === undefined) throw quorumError(survey, swarm);
    const request = {
      method: 'GET',
      path: `/distribution/${encodeURI(reference)}/json`,
      login: logins.get(name),
    } as const;
    const answer = await swarm.engineOn(swarm.endpoint(manager), request).catch(failureIn);
    if (isBeltError(answer)) return answer;
    const parsed = v.safeParse(Distribution, answer);
    if (!parsed.success) return new BeltError('engine', 'the registry returned an invalid description');
    const { Descriptor, Platforms } = parsed.output;
    const platforms = Platforms.filter(({ os, architecture }) => os !== 'unknown' && architecture !== '');
    return {
      reference: digestOf(reference) === '' ? `${tagOf(reference)}@${Descriptor.digest}` : reference,
      platforms: [...new Set(platforms.map(({ os, architecture }) => platformOf(`${os}/${architecture}`)))],
    };
  }

  /** Whether the nodes can pull this computer's image from a registry. */
  async #isInRegistry(image: StackImage): Promise<boolean> {
    const {
      name,
      local: [{ Id, RepoDigests } = { Id: '', RepoDigests: [] }],
    } = image;
    // An image that was tagged with a new name keeps the digests of its old repository.
    const digests = RepoDigests.filter((reference) => repositoryOf(reference) === repositoryOf(name));
    // The containerd image store also gives a repository digest, equal to the ID, to an image that was never pushed.
    const unproven = digests.find((reference) => reference.endsWith(`@${Id}`));
    if (unproven === undefined) return digests.length > 0;
    if (this.#deployed(image, unproven).size > 0) return true;
    const found = await this.#lookUp(name, unproven);
    if (!isBeltError(found) || found.reason === NOT_FOUND) return !isBeltError(found);
    const isPulled =
      found.reason === RATE_LIMITED ||
      [...this.#deployed(image, name).values()].some(({ reference }) => digestOf(reference) !== '');
    const outcome = isPulled ? 'the nodes pull it' : "belt uploads this computer's copy";
    this.#ws.tell(
      'stack_warning',
      `Cannot check whether image ${name} is in its registry, so ${outcome}: ${found.message}`,
    );
    return isPulled;
  }
}
