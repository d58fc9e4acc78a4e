/** `belt image push`, `ls` and `prune`. */
import { outcomeError } from '../../machines/outcome-error.ts';
import { listImages, pruneImages } from '../../operations/images/prune-images.ts';
import { pushImages } from '../../operations/images/push-images.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../../range/counted.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, flag } from '../options.ts';
import { minuteOf } from '../output/document.ts';
import { LIST, showList } from '../views/list.ts';
import { outcomeDocument } from '../views/outcomes.ts';
import { formatBytes } from '../../range/bytes.ts';

export const push = defineCommand({
  positionals: { images: 'many' },
  options: DRY_RUN,
  examples: ['belt image push shop-web:1.4', 'belt docker service create --name web "$(belt image push shop-web:1.4)"'],
  async run(ctx, { images }) {
    const pushed = await pushImages(ctx, images);
    ctx.ui.report(pushed, (ui) => {
      for (const { name, reference, uploadedBytes } of pushed) {
        ui.note(`${name}: ${uploadedBytes === 0 ? 'already stored' : `uploaded ${formatBytes(uploadedBytes)}`}`);
        ui.line(reference);
      }
    });
  },
});

export const ls = defineCommand({
  options: LIST,
  examples: ['belt image ls', 'belt image ls -o wide'],
  async run(ctx, args) {
    await showList(ctx, args, await listImages(ctx), {
      columns: {
        NAME: ({ name }) => name,
        DIGEST: ({ digest }) => digest.slice(7, 19),
        SIZE: ({ bytes }) => formatBytes(bytes),
        PUSHED: ({ pushedAt }) => minuteOf(pushedAt),
        'STORED ON': ({ managers }) => compressNames(managers) || 'no reachable manager',
        STATUS: ({ status }) => status,
      },
      wide: { SERVICES: ({ services }) => services.join(','), REFERENCE: ({ reference }) => reference },
    });
  },
});

export const prune = defineCommand({
  options: {
    'dry-run': flag('Show what would be removed'),
    all: { alias: 'a', ...flag('Also remove unused tagged images that were built or loaded on a node') },
  },
  examples: ['belt image prune --dry-run', 'belt image prune --yes'],
  async run(ctx, { 'dry-run': dryRun, all }) {
    const { stored, nodes } = await pruneImages(ctx, { all });
    const documents = nodes.map((one) => ({ ...outcomeDocument(one), images: one.ok ? one.value.images : [] }));
    const storedImages = stored.map(({ name, digest, bytes }) => ({ name, digest, bytes }));
    ctx.ui.report({ stored: storedImages, nodes: documents, done: !dryRun }, (ui) => {
      const verb = dryRun ? 'would remove' : 'removed';
      const pruned = documents.filter(({ images }) => images.length > 0);
      for (const [images, same] of Map.groupBy(pruned, (node) =>
        dryRun ? node.images.join(', ') : counted(node.images.length, 'image'),
      ))
        ui.line(`${compressNames(same.map(({ name }) => name))}: ${verb} ${images}`);
      for (const { name, digest } of stored) ui.line(`Image store: ${verb} ${name} (${digest.slice(7, 19)})`);
      if (pruned.length + stored.length === 0) ui.line('No unused images');
    });
    const error = outcomeError(nodes, 'pruned');
    if (error !== null) throw error;
  },
});
