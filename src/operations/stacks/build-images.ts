/** Finds a project's images on this computer, and builds them for the platforms of the nodes. */
import path from 'node:path';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { type ComposeProject, extensionOf, imageOf, pick, type StackFile } from '../../planning/stacks/compose.ts';
import { eligiblePlatforms, isRunnable, platformOf, platformsOf } from '../../planning/stacks/platforms.ts';
import type { DockerNode } from '../../planning/tasks/workload.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { runDocker } from '../engines/run-docker.ts';
import {
  BUILT_LABEL,
  findVariants,
  inspectLocalImage,
  type LocalImage,
  variantRepository,
  variantTag,
} from '../engines/local-image.ts';
import { type LoadedProject, withOverride } from './read-compose.ts';
import { type ComposeRequest, folderFlags, messagesIn, runCompose } from './run-compose.ts';
import { trustedKeys } from './signed-images.ts';
import { canonical } from '../../planning/stacks/live.ts';

export interface StackImage {
  readonly name: string;
  /** The services that build it. */
  readonly builtBy: readonly string[];
  /** The platforms that each service that uses it can run on. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  /** This computer's copies, one for each platform. */
  readonly local: readonly LocalImage[];
  /** The keys that must have signed it. Such an image always comes from its registry. */
  readonly keys: readonly string[];
  /** Whether belt has built this computer's copy. */
  readonly isOwn: boolean;
  /** Whether a `pull_policy` asks for the tag's current image. */
  readonly followsTag: boolean;
}

export interface BuildChoice {
  /** `--build` or `--no-build`. */
  readonly build: boolean | undefined;
  readonly dryRun: boolean;
}

export interface PreparedImages {
  readonly images: readonly StackImage[];
  /** The images that have a build, and are used as they are. */
  readonly unbuilt: readonly string[];
}

const PULLS_AGAIN = /^(always|refresh|daily|weekly|every_)/;

const definitionOf = ({ services }: ComposeProject, service: string): string =>
  canonical(pick(services[service], ['build', 'platform']));

/** Equal definitions share one image, whose label has only one of their names. */
async function isOwnBuild(
  ws: Workspace,
  project: ComposeProject,
  name: string,
  [image]: readonly LocalImage[],
): Promise<boolean> {
  if (image?.builtAs === undefined) return false;
  if (image.builtAs === name) return true;

  const definitionsOf = (wanted: string): string[] =>
    Object.keys(project.services)
      .filter((service) => imageOf(project, service) === wanted)
      .map((service) => definitionOf(project, service));
  if (definitionsOf(image.builtAs).some((one) => definitionsOf(name).includes(one))) return true;

  // The definitions may have been equal at the last build.
  return (await inspectLocalImage(ws.ports, image.builtAs))?.Id === image.Id;
}

/**
 * Builds every image that has a `build:`. With `--no-build`, it builds only those that are missing or for another CPU.
 * A dry run replaces only belt's own builds, to find out whether the code has changed. Throws `failed`.
 */
export async function prepareImages(
  ws: Workspace,
  loaded: LoadedProject,
  file: StackFile,
  nodes: readonly DockerNode[],
  { build: flag, dryRun }: BuildChoice,
): Promise<PreparedImages> {
  const { services } = loaded.project;
  const keysOf = await trustedKeys(ws);
  const inspect = async (name: string): Promise<StackImage> => {
    const own = Object.entries(file.services).filter(([, { image }]) => image === name);
    const keys = keysOf(name);
    const builders = own.map(([service]) => service).filter((service) => services[service]?.['build'] != null);
    if (keys.length > 0 && builders.length > 0)
      ws.tell('stack_warning', `Image ${name} must be signed, so belt does not build it. Push and sign it first.`);
    const users = own.map(([user, service]): readonly [string, readonly string[]] => {
      const [eligible, chosen] = [eligiblePlatforms(service, nodes), extensionOf(service).extras?.platform];
      if (chosen === undefined) return [user, eligible] as const;
      if (isRunnable([platformOf(chosen)], eligible)) return [user, [platformOf(chosen)]] as const;
      const message = `Service ${user} has platform: ${chosen}, but its nodes are ${eligible.join(', ')}`;
      if (builders.length > 0)
        throw new BeltError('config', `${message}. Nothing was changed.`, {
          hint: `Remove platform:, or set it to ${eligible[0]}.`,
        });
      ws.tell('stack_warning', `${message}. belt ignores it.`);
      return [user, eligible] as const;
    });
    const local = keys.length > 0 ? [] : await findVariants(ws.ports, name, platformsOf(nodes));
    const isOwn = builders.length > 0 && (await isOwnBuild(ws, loaded.project, name, local));
    const followsTag = own.some(([service]) => PULLS_AGAIN.test(String(services[service]?.['pull_policy'])));
    return { name, builtBy: keys.length > 0 ? [] : builders, users: new Map(users), local, keys, isOwn, followsTag };
  };
  const inspectAll = async (): Promise<StackImage[]> => {
    const names = [...new Set(Object.values(file.services).map(({ image }) => image))];
    const outcomes = await runAll(names, inspect, { limit: 8, signal: ws.signal, nameOf: (name) => name });
    throwFailure(outcomes);
    return outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : []));
  };
  const images = await inspectAll();
  const buildable = images.filter(({ builtBy }) => builtBy.length > 0);
  const required = buildable.filter(
    ({ builtBy, local, users }) =>
      local.length === 0 ||
      builtBy.some((service) => services[service]?.['pull_policy'] === 'build') ||
      [...users.values()].some(
        (wanted) =>
          !isRunnable(
            local.map(({ platform }) => platform),
            wanted,
          ),
      ),
  );

  const due = flag === false ? required : buildable;
  const unbuilt = buildable.filter((image) => !due.includes(image)).map(({ name }) => name);

  const built = dryRun ? due.filter((image) => image.isOwn && !required.includes(image)) : due;
  const postponed = due.filter((image) => !built.includes(image)).map(({ name }) => name);
  if (built.length > 0) await buildAll(ws, loaded, built);
  const current = built.length > 0 ? await inspectAll() : images;
  return {
    images: current.map((image) => (postponed.includes(image.name) ? { ...image, local: [] } : image)),
    unbuilt,
  };
}

/**
 * The project as Compose has resolved it, with only what a build requires, and with belt's label. Compose exports its
 * variables to the builder, so of the stored ones it gets only those of the build's secrets.
 */
function buildRequest({ project, request, variables, folder }: LoadedProject): ComposeRequest {
  const services = Object.entries(project.services).flatMap(([name, service]) => {
    if (service['build'] == null) return [];
    const build: Record<string, unknown> = Object(service['build']);
    const labels = { ...Object(build['labels']), [BUILT_LABEL]: imageOf(project, name) };
    return [[name, { ...pick(service, ['image', 'platform']), build: { ...build, labels } }] as const];
  });

  const used = services.flatMap(([, { build }]) => (Object(build).secrets ?? []) as { readonly source: string }[]);
  const secrets = used.map(({ source }) => {
    const { file, environment } = project.secrets[source] ?? {};
    // A relative path leads into the mirror, which has the stored env files.
    const isStored = file !== undefined && request.stored?.files?.has(file) === true;
    return [source, { file: isStored ? path.relative(folder, file) : file, environment }] as const;
  });
  const names = used.flatMap(({ source }) => project.secrets[source]?.environment ?? []);
  const values = new Map(names.flatMap((name) => (variables[name] === undefined ? [] : [[name, variables[name]]])));

  const stdin = JSON.stringify({ services: Object.fromEntries(services), secrets: Object.fromEntries(secrets) });
  const stored = request.stored && { ...request.stored, values };
  return { name: project.name, files: ['-'], envFiles: request.envFiles, profiles: [], stdin, stored };
}

interface Build {
  readonly service: string;
  readonly name: string;
  /** The other images with the same definition, which become tags of this one. */
  readonly aliases: readonly string[];
  /** This computer's own platform comes first. */
  readonly platforms: readonly string[];
}

/** One build for each distinct definition. */
function planBuilds(project: ComposeProject, images: readonly StackImage[], native: string): Build[] {
  const wanted = images.flatMap(({ name, builtBy, users, local }) => {
    const platforms = [...new Set([...users.values()].flat())].toSorted(
      (a, b) => Number(b === native) - Number(a === native),
    );
    return builtBy.map((service) => ({ service, name, platforms, wasBuilt: local[0]?.builtAs === name }));
  });

  const groups = Map.groupBy(wanted, ({ service, platforms }) => `${definitionOf(project, service)} ${platforms}`);
  return [...groups.values()].flatMap((group) => {
    // The labels name the service, so another choice than last time would change the image.
    const built = group.findLast(({ wasBuilt }) => wasBuilt) ?? group.at(-1);
    if (built === undefined) return [];
    return { ...built, aliases: [...new Set(group.map(({ name }) => name))].filter((name) => name !== built.name) };
  });
}

/**
 * Services with one context are built one after another, and the later ones come from the cache. The containerd image
 * store can fail to unpack two images with the same layers at once.
 */
function inBatches({ services }: ComposeProject, builds: readonly Build[]): Build[][] {
  const batches: Build[][] = [];
  for (const group of Map.groupBy(builds, ({ service }) => Object(services[service]?.['build']).context).values())
    for (const [at, one] of group.entries()) batches[at] = [...(batches[at] ?? []), one];
  return batches;
}

async function addTags(ws: Workspace, image: string, tags: readonly string[]): Promise<void> {
  for (const tag of tags) {
    const { code, stderr } = await runDocker(ws.ports, ['tag', '--', image, tag]);
    if (code !== 0)
      throw new BeltError('failed', `Failed to tag image ${image} as ${tag}: ${stderr.trim()}. Nothing was deployed.`, {
        hint: cmd`docker image ls`,
      });
  }
}

async function buildAll(ws: Workspace, loaded: LoadedProject, images: readonly StackImage[]): Promise<void> {
  const { project } = loaded;
  const { stdout } = await runDocker(ws.ports, ['version', '--format={{.Server.Os}}/{{.Server.Arch}}']);
  const native = platformOf(ws.ports.env['DOCKER_DEFAULT_PLATFORM'] || stdout.trim());
  const builds = planBuilds(project, images, native);

  const isPlain = ({ service, platforms: [first = native] }: Build): boolean =>
    first === native && !('platforms' in Object(project.services[service]?.['build']));
  for (const batch of inBatches(project, builds.filter(isPlain))) {
    const services = batch.map(({ service }) => service);
    await build(ws, loaded, services, null);
    for (const { name, aliases } of batch) await addTags(ws, name, aliases);
  }

  for (const one of builds) {
    if (!isPlain(one)) {
      await build(ws, loaded, [one.service], { image: one.name, platform: one.platforms[0] ?? native });
      await addTags(ws, one.name, one.aliases);
    }
    if (one.platforms.length > 1) await buildVariants(ws, loaded, one);
  }
}

/** An image's first platform gets its name. The others get tags of their own, because a classic engine stores only one. */
async function buildVariants(
  ws: Workspace,
  loaded: LoadedProject,
  { service, name, aliases, platforms }: Build,
): Promise<void> {
  const id = (await inspectLocalImage(ws.ports, name))?.Id ?? '';
  for (const platform of platforms.slice(1)) {
    const tagOf = (image: string): string => variantTag(image, id, platform);
    await build(ws, loaded, [service], { image: tagOf(name), platform });
    await addTags(ws, tagOf(name), aliases.map(tagOf));
  }

  for (const image of [name, ...aliases]) {
    const listed = await runDocker(ws.ports, [
      'image',
      'ls',
      '--format={{.Repository}}:{{.Tag}}',
      variantRepository(image),
    ]);
    const outdated = listed.stdout
      .split('\n')
      .filter((tag) => tag !== '' && !tag.startsWith(variantTag(image, id, '')));
    if (outdated.length > 0) await runDocker(ws.ports, ['image', 'rm', ...outdated]);
  }
}

async function build(
  ws: Workspace,
  loaded: LoadedProject,
  services: readonly string[],
  target: { readonly image: string; readonly platform: string } | null,
): Promise<void> {
  const overrides = services.map((name) => {
    const own = String(loaded.project.services[name]?.['platform']);
    // The file's own spelling may name a variant.
    const platform = JSON.stringify(platformOf(own) === target?.platform ? own : target?.platform);
    return `  ${JSON.stringify(name)}: { image: ${JSON.stringify(target?.image)}, platform: ${platform}, build: { platforms: !override [${platform}] } }\n`;
  });
  const plain = buildRequest(loaded);
  const request = target === null ? plain : await withOverride(ws, plain, `services:\n${overrides.join('')}`);
  const env = {
    // An attestation has a timestamp, which would give an unchanged image a new ID.
    BUILDX_NO_DEFAULT_ATTESTATIONS: '1',
    ...ws.ports.env,
    // Compose rejects a default platform that differs from the override.
    ...(target !== null && { DOCKER_DEFAULT_PLATFORM: '' }),
  };
  const subject = services.join(', ') + (target === null ? '' : ` for ${target.platform}`);
  const { code, stdout, stderr } = await ws.during('copy', `building ${subject}`, null, (report) =>
    runCompose(
      { ports: { ...ws.ports, env } },
      request,
      [...folderFlags(request, loaded.folder), 'build', '--', ...services],
      {
        timeoutMs: null,
        onText: (text) => report({ note: text.trim().split('\n').at(-1)?.slice(0, 80) ?? '' }),
      },
    ),
  );
  if (code === 0) return;
  const lines = [...messagesIn(stdout).slice(-10), ...messagesIn(stderr).slice(-10)].map((line) => `\n  | ${line}`);
  throw new BeltError('failed', `Failed to build ${subject}. Nothing was deployed.${lines.join('')}`, {
    hint:
      target === null
        ? cmd`docker compose build`
        : {
            commands: [cmd`docker buildx ls`],
            text: "A build for another CPU requires buildx, and QEMU for RUN steps. To use only some nodes, set the service's platform:.",
          },
  });
}
