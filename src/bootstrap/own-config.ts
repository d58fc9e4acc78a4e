/** Removes belt's changes from a host's /etc/docker/daemon.json. Pure. */
import { isDeepStrictEqual } from 'node:util';

type Config = Readonly<Record<string, unknown>>;

/** `keep` means that belt changed nothing, or does not know the original content. */
export type OwnConfig = { readonly do: 'keep' | 'remove' } | { readonly do: 'write'; readonly text: string };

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
export function withoutOurs({ now, before, ours }: Readonly<Record<'now' | 'before' | 'ours', string>>): OwnConfig {
  const [current, first, written] = [parse(now), parse(before), parse(ours)];
  if (ours === '' || now === '' || current === null || first === null || written === null) return { do: 'keep' };
  const isOurs = (key: string): boolean =>
    !isDeepStrictEqual(written[key], first[key]) && isDeepStrictEqual(current[key], written[key]);
  const own = Object.keys(current).filter((key) => !isOurs(key) || Object.hasOwn(first, key));
  if (own.length === Object.keys(current).length && !own.some(isOurs)) return { do: 'keep' };
  if (own.length === 0 && before === '') return { do: 'remove' };
  const text = JSON.stringify(
    Object.fromEntries(own.map((key) => [key, isOurs(key) ? first[key] : current[key]])),
    null,
    2,
  );
  return { do: 'write', text: `${text}\n` };
}
