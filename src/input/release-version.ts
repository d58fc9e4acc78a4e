/** Compares the version numbers of belt's releases. Pure. */

/** Whether release `latest` is newer than `current`. False unless both versions consist of three numbers. */
export function isNewer(latest: string, current: string): boolean {
  const [a, b] = [latest, current].map((text) => /^(\d{1,5})\.(\d{1,5})\.(\d{1,5})$/.exec(text)?.slice(1).map(Number));
  const at = a?.findIndex((part, index) => part !== b?.[index]) ?? -1;
  return a !== undefined && b !== undefined && at >= 0 && (a[at] ?? 0) > (b[at] ?? 0);
}
