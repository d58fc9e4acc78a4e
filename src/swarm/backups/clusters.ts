/** The clusters that have a folder in a destination. */
import * as v from 'valibot';
import { type FileStore, readWhole } from '../../files/file-store.ts';
import { failureIn } from '../../errors.ts';
import { quoted } from '../../hint.ts';

const NAMED_MAX = 10;
const MANIFEST_BYTES_MAX = 8 * 1024 * 1024;
const Named = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ content: v.object({ cluster: v.pipe(v.string(), v.regex(/^[a-z0-9-]{1,40}$/)) }) }),
);

export async function clusterFolders(root: FileStore): Promise<string[]> {
  return (await root.list('')).flatMap(({ name }) => /^(cluster-[0-9a-f]{32})\/$/.exec(name)?.[1] ?? []);
}

/** Without the key, a manifest cannot be verified, so its cluster name is only for display. */
async function claimedName(store: FileStore): Promise<string | null> {
  const last = (await store.list('catalog')).at(-1);
  const parsed = v.safeParse(Named, last && String(await readWhole(store, `catalog/${last.name}`, MANIFEST_BYTES_MAX)));
  return parsed.success ? parsed.output.content.cluster : null;
}

/** The location of each folder, with its cluster's name. */
export async function describeClusters(root: FileStore, folders: readonly string[]): Promise<string> {
  const described: string[] = [];
  for (const folder of folders.slice(0, NAMED_MAX)) {
    const name = await claimedName(root.within(folder)).catch((error: unknown) => failureIn(error) && null);
    described.push(`${quoted(`${root.location}/${folder}`)}${name === null ? '' : ` (cluster ${name})`}`);
  }
  return described.join(', ') + (folders.length > NAMED_MAX ? ` and ${folders.length - NAMED_MAX} more` : '');
}
