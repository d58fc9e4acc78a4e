/** Removes belt's changes from a host's /etc/docker/daemon.json. Pure. */
import { isDeepStrictEqual } from 'node:util';

type Config = Readonly<Record<string, unknown>>;

/** `keep` means that belt changed nothing, or does not know the original content. */
export type ConfigRevert = { readonly do: 'keep' | 'remove' } | { readonly do: 'write'; readonly text: string };

/** Returns null unless the text is a JSON object or empty. */
function parse(text: string): Config | null {
  if (text.trim() === '') return {};
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Config) : null;
  } catch {
    return null;
  }
}

/** Reverts belt's keys, except those edited since. `before` is the original file, `ours` is belt's last version. */
export function revertManagedKeys({
  now,
  before,
  ours,
}: Readonly<Record<'now' | 'before' | 'ours', string>>): ConfigRevert {
  const [current, original, written] = [parse(now), parse(before), parse(ours)];
  if (ours === '' || now === '' || current === null || original === null || written === null) return { do: 'keep' };
  const isOurs = (key: string): boolean =>
    !isDeepStrictEqual(written[key], original[key]) && isDeepStrictEqual(current[key], written[key]);
  const keptKeys = Object.keys(current).filter((key) => !isOurs(key) || Object.hasOwn(original, key));
  if (keptKeys.length === Object.keys(current).length && !keptKeys.some(isOurs)) return { do: 'keep' };
  if (keptKeys.length === 0 && before === '') return { do: 'remove' };
  const text = JSON.stringify(
    Object.fromEntries(keptKeys.map((key) => [key, isOurs(key) ? original[key] : current[key]])),
    null,
    2,
  );
  return { do: 'write', text: `${text}\n` };
}
