/** Formats a size for both the server and the page, so that a fact and the chart above it agree. Pure. */

export function sizeText(bytes: number): string {
  const exponent = Math.min(4, Math.floor(Math.log(Math.max(1, bytes)) / Math.log(1024)));
  const scaled = bytes / 1024 ** exponent;
  return `${Number(scaled.toFixed(scaled < 10 ? 1 : 0))} ${['B', 'KB', 'MB', 'GB', 'TB'][exponent]}`;
}
