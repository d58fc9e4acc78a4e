/** Applies the setting `protected` as this command knows it. protection.ts first confirms it with the managers. */
import type { ConfigFile } from '../config/config-file.ts';
import type { Settings } from '../config/settings.ts';
import { BeltError, cmd, type HintInput } from '../errors.ts';
import { type Home, readCurrent } from '../state/home.ts';

/** The part of a workspace that the setting requires. */
export interface Configured {
  readonly home: Home;
  readonly clusterName: string;
  readonly choice: { readonly declared?: ConfigFile | undefined };
  settings(): Promise<Settings>;
}

/** Throws `protected` if the setting is true. `what` is a subject and verb: "2 machines are". */
export async function refuseIfProtected(ws: Configured, what: string): Promise<void> {
  const setting = (await ws.settings()).top.protected;
  if (setting?.value !== true) return;
  const message = `Cluster ${ws.clusterName} is protected (${setting.source}), so ${what} not destroyed`;
  throw new BeltError('protected', message, { hint: unprotectCommand(ws, setting.source) });
}

/** The command that removes the protection where it is set. */
function unprotectCommand(ws: Configured, source: string): HintInput {
  if (source.startsWith('$')) return cmd`unset ${source.slice(1)}`;
  const declared = ws.choice.declared?.name;
  if (declared !== undefined && source.startsWith(`${declared}:`))
    return cmd`sed -i.bak ${'s/^protected:.*/protected: false/'} ${declared}`;
  const cluster = ws.clusterName === readCurrent(ws.home).cluster ? [] : ['--cluster', ws.clusterName];
  return cmd`belt ${cluster} cluster update protected=false`;
}
