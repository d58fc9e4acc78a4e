/** Builds the exporter's image and stores it in the cluster. It needs no base image and no local Docker Engine. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';

import { imageReference } from '../../planning/images/reference.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { holdersOf, imageStores, readCatalog, storeStatuses } from '../../swarm/images/catalog.ts';
import { buildVersion, bundled, packageRoot } from '../../swarm-agent/bundle.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type Blob, manifestBlob, memoryBlob } from '../engines/local-image.ts';
import { publishImages, uploadBlobs } from '../images/push-images.ts';

const NAME = 'belt-exporter';
const PROGRAM = 'belt-exporter.mjs';

function exporterProgram(): Promise<Uint8Array> {
  return import.meta.url.endsWith('.ts')
    ? bundled(path.join(packageRoot(), 'src/swarm/metrics/exporter-main.ts'), buildVersion())
    : readFile(path.join(packageRoot(), 'dist', PROGRAM));
}

/** The configuration, layer and manifest. The same program always gives the same blobs. */
async function imageBlobs(program: Uint8Array, architecture: string): Promise<[Blob, Blob, Blob]> {
  const { packTar } = await import('modern-tar');
  const mtime = new Date(0);
  // The service mounts the node's /usr, which has the libraries that the node's Node.js loads.
  const links = ['lib', 'lib64'].map((name) => ({
    header: { name, type: 'symlink' as const, linkname: `usr/${name}`, size: 0, mtime },
  }));
  const file = { header: { name: PROGRAM, size: program.length, mode: 0o644, mtime }, body: program };
  const layer = memoryBlob(await packTar([file, ...links]));
  const settings = {
    architecture,
    os: 'linux',
    config: { User: '65534:65534', Entrypoint: ['/node', '--max-semi-space-size=8', `/${PROGRAM}`] },
    rootfs: { type: 'layers', diff_ids: [layer.digest] },
  };
  const config = memoryBlob(Buffer.from(JSON.stringify(settings)));
  return [config, layer, manifestBlob(config, [{ ...layer, mediaType: 'application/vnd.oci.image.layer.v1.tar' }])];
}

/** Uploads the image unless the managers have it, and returns its reference. `arch` is Node.js's name for the CPU. */
export async function storeExporterImage(ws: Workspace, swarm: Swarm, arch: string): Promise<string> {
  const blobs = await imageBlobs(await exporterProgram(), arch === 'arm64' ? 'arm64' : 'amd64');
  const [{ digest: id }, , { digest }] = blobs;
  const bytes = blobs.reduce((sum, { size }) => sum + size, 0);
  const image = { name: NAME, id, digest, bytes, pushedAt: ws.ports.now() };
  const [catalog, stores] = await Promise.all([readCatalog(swarm), imageStores(swarm, ws.signal)]);
  const isListed = catalog.some((one) => one.digest === digest);
  if (!isListed || holdersOf(await storeStatuses(stores, null, ws.signal), image).length === 0) {
    await uploadBlobs(stores, blobs, ws.signal);
    await publishImages(ws, swarm, stores, [image]);
  }
  return imageReference(image);
}
