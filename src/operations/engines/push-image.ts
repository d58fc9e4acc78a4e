/** Exports an image with `docker push` to belt's own endpoint. Docker then reads only the layers that are new. */
import { readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { failureIn } from '../../errors.ts';
import { Digest, IMAGE_LIMITS } from '../../swarm-agent/protocol/images.ts';
import type { Ports } from '../../workspace/workspace.ts';
import type { LocalImage } from './local-image.ts';
import { blobFile, type EndpointOptions, openPushEndpoint } from './push-endpoint.ts';
import { runDocker } from './run-docker.ts';

/** The paths of an image's blobs below the folder of its export. */
export interface ImageFiles {
  readonly config: string;
  readonly layers: readonly string[];
}

const Described = v.object({ digest: Digest });
const Platform = v.optional(v.object({ os: v.string(), architecture: v.string() }));
const Pushed = v.pipe(
  v.string(),
  v.parseJson(),
  v.union([
    v.object({ config: Described, layers: v.array(Described) }),
    v.object({ manifests: v.array(v.object({ digest: Digest, platform: Platform })) }),
  ]),
);

/** What a push may send beyond twice the image's size. */
const SLACK_BYTES = 1 << 30;
const UNTAG_MS = 10_000;

/**
 * Only a local engine shares this computer's loopback. Another one would send the image to whatever has the port there.
 * Removing the temporary tag of an image without another tag would delete the image.
 */
async function canPush(ports: Ports, { isSelected, RepoTags }: LocalImage): Promise<boolean> {
  if (process.platform !== 'linux' || ports.dockerCli !== undefined || isSelected || RepoTags.length === 0)
    return false;
  const { stdout } = await runDocker(ports, ['context', 'inspect', '--format', '{{.Endpoints.docker.Host}}']);
  return /^unix:\/\/.*\/docker\.sock$/.test(stdout.trim());
}

function filesOf(folder: string, digest: string, platform: string): ImageFiles | null {
  const file = path.join(folder, blobFile(digest));
  const size = statSync(file, { throwIfNoEntry: false })?.size ?? Number.POSITIVE_INFINITY;
  const pushed = v.safeParse(Pushed, size <= IMAGE_LIMITS.manifestBytes && readFileSync(file, 'utf8'));
  if (!pushed.success) return null;

  const { output } = pushed;
  if ('config' in output)
    return { config: blobFile(output.config.digest), layers: output.layers.map((one) => blobFile(one.digest)) };
  const own = output.manifests.find((one) => `${one.platform?.os}/${one.platform?.architecture}` === platform);
  return own === undefined ? null : filesOf(folder, own.digest, platform);
}

/**
 * Null if the engine cannot push to this computer, or stalls. The containerd image store can wait forever for its own
 * upload if it lacks the layers of a second platform. Rejects if a blob cannot be stored.
 */
export async function pushToFolder(
  ports: Ports,
  image: LocalImage,
  options: Omit<EndpointOptions, 'bytesMax'>,
): Promise<ImageFiles | null> {
  if (!(await canPush(ports, image))) return null;

  await using endpoint = await openPushEndpoint({ ...options, bytesMax: 2 * (image.Size ?? 0) + SLACK_BYTES });
  const tag = `${endpoint.repository}:latest`;
  const watched = { ...ports, signal: AbortSignal.any([ports.signal, endpoint.stalled]) };
  try {
    if ((await runDocker(watched, ['tag', image.Id, tag])).code !== 0) return null;
    const { code, stdout } = await runDocker(watched, ['push', tag], { timeoutMs: null });
    if (code !== 0 && endpoint.failure() !== undefined) throw endpoint.failure();

    // Another process may have reached the endpoint, so belt uses only the blobs that this digest references.
    const [, digest] = /^latest: digest: (sha256:[0-9a-f]{64}) /m.exec(stdout) ?? [];
    return code === 0 && digest !== undefined ? filesOf(options.folder, digest, image.platform) : null;
  } catch (error) {
    if (endpoint.stalled.aborted && !ports.signal.aborted) return null;
    throw error;
  } finally {
    const untagging = { ...ports, signal: AbortSignal.timeout(UNTAG_MS) };
    await runDocker(untagging, ['image', 'rm', '--no-prune', tag]).catch(failureIn);
  }
}
