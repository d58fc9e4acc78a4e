/** The clouds' published API descriptions, which are stored outside this repository. See test/README.md. */
import path from 'node:path';

const folder = process.env['BELT_CONTRACTS_DIR'] || null;

/** Whether the fakes validate requests and replies against the descriptions. */
export const HAS_CONTRACTS: boolean = folder !== null;

/** Returns the path of a description, or null when `BELT_CONTRACTS_DIR` is not set. */
export function contractFile(name: string): string | null {
  return folder === null ? null : path.resolve(folder, name);
}
