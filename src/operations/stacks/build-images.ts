/** Finds a project's images on this computer, and builds them for the platforms of the nodes. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { extensionOf, type StackFile } from '../../planning/stacks/compose.ts';
import { eligiblePlatforms, isRunnable, platformOf, platformsOf } from '../../planning/stacks/platforms.ts';
import type { DockerNode } from '../../planning/tasks/workload.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { runDocker } from '../engines/run-docker.ts';
import {
  findVariants,
  inspectLocalImage,
  type LocalImage,
  variantRepository,
  variantTag,
} from '../engines/local-image.ts';
import { type LoadedProject, messagesIn, runCompose, withOverride } from './read-compose.ts';
import { trustedKeys } from './signed-images.ts';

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
}

/** Builds the images that are missing or for another CPU, or `all`. A dry run only drops their local copies. Throws `failed`. */
export async function prepareImages(
  ws: Workspace,
  loaded: LoadedProject,
  file: StackFile,
  nodes: readonly DockerNode[],
  { all, dryRun }: { readonly all: boolean; readonly dryRun: boolean },
): Promise<StackImage[]> {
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
    return { name, builtBy: keys.length > 0 ? [] : builders, users: new Map(users), local, keys };
  };
  const inspectAll = async (): Promise<StackImage[]> => {
    const names = [...new Set(Object.values(file.services).map(({ image }) => image))];
    const outcomes = await runAll(names, inspect, { limit: 8, signal: ws.signal, nameOf: (name) => name });
    throwFailure(outcomes);
    return outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : []));
  };
  const images = await inspectAll();
  const buildable = images.filter(({ builtBy }) => builtBy.length > 0);
  const due = buildable.filter(
    ({ builtBy, local, users }) =>
      all ||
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
  const reused = buildable.filter((image) => !due.includes(image)).map(({ name }) => name);
  if (reused.length > 0)
    ws.tell('stack_note', `Image ${reused.join(', ')} was not rebuilt. To deploy changed sources, pass --build.`);
  if (dryRun || due.length === 0) return images.map((image) => (due.includes(image) ? { ...image, local: [] } : image));
  await buildAll(ws, loaded, due);
  return inspectAll();
}

/** An image's first platform gets its name. The others get tags of their own, because a classic engine stores only one. */
async function buildAll(ws: Workspace, loaded: LoadedProject, images: readonly StackImage[]): Promise<void> {
  const { stdout } = await runDocker(ws.ports, ['version', '--format={{.Server.Os}}/{{.Server.Arch}}']);
  const native = platformOf(ws.ports.env['DOCKER_DEFAULT_PLATFORM'] || stdout.trim());
  const platformsFor = ({ users }: StackImage): string[] =>
    [...new Set([...users.values()].flat())].toSorted((a, b) => Number(b === native) - Number(a === native));
  const listsPlatforms = (service: string): boolean =>
    'platforms' in Object(loaded.project.services[service]?.['build']);
  const plain = images.filter(
    (image) => (platformsFor(image)[0] ?? native) === native && !image.builtBy.some(listsPlatforms),
  );
  if (plain.length > 0)
    await build(
      ws,
      loaded,
      plain.flatMap(({ builtBy }) => builtBy),
      null,
    );
  for (const image of images) {
    const { name, builtBy } = image;
    const [first = native, ...others] = platformsFor(image);
    if (!plain.includes(image)) await build(ws, loaded, builtBy, { image: name, platform: first });
    if (others.length === 0) continue;
    const id = (await inspectLocalImage(ws.ports, name))?.Id ?? '';
    for (const platform of others)
      await build(ws, loaded, builtBy, { image: variantTag(name, id, platform), platform });
    const listed = await runDocker(ws.ports, [
      'image',
      'ls',
      '--format={{.Repository}}:{{.Tag}}',
      variantRepository(name),
    ]);
    const outdated = listed.stdout.split('\n').filter((tag) => tag !== '' && !tag.startsWith(variantTag(name, id, '')));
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
  const request =
    target === null ? loaded.request : await withOverride(ws, loaded.request, `services:\n${overrides.join('')}`);
  // Compose rejects a default platform that differs from the override.
  const env = { ...ws.ports.env, ...(target !== null && { DOCKER_DEFAULT_PLATFORM: '' }) };
  const subject = services.join(', ') + (target === null ? '' : ` for ${target.platform}`);
  const { code, stdout, stderr } = await ws.during('copy', `building ${subject}`, null, (report) =>
    runCompose({ ports: { ...ws.ports, env } }, request, ['build', '--', ...services], {
      onText: (text) => report({ note: text.trim().split('\n').at(-1)?.slice(0, 80) ?? '' }),
    }),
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
