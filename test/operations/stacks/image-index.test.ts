/** Managers copy and keep whatever `blobsOf` lists. */
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';

import { indexBlob, manifestBlob, memoryBlob } from '../../../src/operations/engines/local-image.ts';
import { blobsOf } from '../../../src/swarm-agent/protocol/images.ts';

test("an index names every blob of every platform's image", async () => {
  const images = ['linux/amd64', 'linux/arm64'].map((platform) => {
    const [config, layer] = ['config', 'layer'].map((part) => memoryBlob(Buffer.from(part + platform)));
    return { platform, blobs: [config, layer, manifestBlob(config, [layer])] };
  });
  const sorted = (blobs) => blobs.map(({ digest, size }) => `${digest} ${size}`).sort();
  expect(sorted(blobsOf(await text(indexBlob(images).open())))).toEqual(sorted(images.flatMap(({ blobs }) => blobs)));
});
