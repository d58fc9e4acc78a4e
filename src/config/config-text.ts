/** Writes the settings that come from files as one configuration, for an export or the controller. */
import { withoutSecrets } from './config-problem.ts';
import type { Settings } from './settings.ts';

/** Merges the project and cluster configuration, because the recipient's `.belt.yml` may be missing or different. */
export async function configText(
  { driver, top, blocks }: Settings,
  withSecrets: boolean,
): Promise<{ readonly text: string; readonly leftOut: readonly string[] }> {
  const leftOut: string[] = [];
  const fileSettings = (from: Settings['blocks'][string], block: string): Record<string, unknown> =>
    Object.fromEntries(
      Object.entries(from).flatMap(([key, { value, fromFile }]) => {
        if (fromFile !== true) return [];
        const kept = withSecrets ? value : withoutSecrets(key, value);
        if (JSON.stringify(kept) !== JSON.stringify(value)) leftOut.push(`${block}${key}`);
        return kept === undefined ? [] : [[key, kept]];
      }),
    );
  const driverBlocks = Object.entries(blocks).map(([name, keys]) => [name, fileSettings(keys, `${name}.`)] as const);
  const config = {
    ...fileSettings(top, ''),
    driver,
    ...Object.fromEntries(driverBlocks.filter(([, keys]) => Object.keys(keys).length > 0)),
  };
  const { stringify } = await import('yaml');
  return { text: stringify(config), leftOut };
}
