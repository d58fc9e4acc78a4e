/** The duration syntax of flags and files. */
const UNIT_MS = { w: 604_800_000, d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;
const LONG_UNITS = /(?<=\d)(s(?:ec(?:ond)?s?)|m(?:in(?:ute)?s?)|h(?:(?:ou)?rs?)|days?|weeks?)(?![a-z])/g;
const LENGTH_MAX = 64;

/** Converts `90s`, `1h30m`, `500ms`, `5 min`, `1d` or plain seconds to milliseconds. Returns NaN for other text. */
export function durationMs(text: string): number {
  // Without this check, `1 30m` would be read as 130 minutes.
  if (text.length > LENGTH_MAX || /[\d.] +[\d.]/.test(text)) return Number.NaN;
  const short = text
    .toLowerCase()
    .replaceAll(' ', '')
    .replace(LONG_UNITS, (unit) => unit[0] ?? '');
  const parts = /^\d+(\.\d+)?$/.test(short) ? `${short}s` : short;
  if (!/^(\d+(\.\d+)?(ms|[smhdw]))+$/.test(parts)) return Number.NaN;
  const ms = [...parts.matchAll(/([\d.]+)([a-z]+)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS],
    0,
  );
  return Number.isSafeInteger(Math.round(ms)) ? Math.round(ms) : Number.NaN;
}

/** A valid duration as one number and `s`, `m` or `h`. Older versions read only this form in a shared cluster. */
export function storedDuration(text: string): string {
  if (/^\d+[smh]$/.test(text)) return text;
  const ms = Math.ceil(durationMs(text) / UNIT_MS.s) * UNIT_MS.s;
  const unit = (['h', 'm'] as const).find((one) => ms % UNIT_MS[one] === 0) ?? 's';
  return `${ms / UNIT_MS[unit]}${unit}`;
}

/**
 * For a setting that is usually hours or days: what `text` means, if its author has probably meant something else.
 * Such a value keeps its meaning, because earlier releases have accepted it.
 */
export function durationDoubt(text: string): string | null {
  if (!(durationMs(text) > 0)) return null;
  if (/^[\d. ]+$/.test(text))
    return `${text} has no unit, so it means ${text.trim()} seconds. Add a unit such as s, h or d.`;
  return /\d *M(?![a-z])/.test(text) && !/MS|MIN/.test(text)
    ? `M in ${text} means minutes. For a month, write 30d.`
    : null;
}
