/** Keeps what only works on this computer out of cluster files and exports. */
import { homedir } from 'node:os';
import path from 'node:path';

import type { Settings } from '../../config/settings.ts';
import { loginOf, type UserLogin } from '../../ssh/user-config.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { loginText } from '../../net/addresses.ts';

/** The preferences that name a file or directory. The machines of `local` and `docker` are on this computer anyway. */
const PATH_KEYS = ['restic_file', 'azure.ca_file', 'openstack.clouds_file', 'openstack.cacert', 'generic.home'];

/** What `ssh_proxy` stands for, if it is an alias in the user's SSH configuration. Otherwise null. */
export function proxyAlias(ws: WorkspaceView, { top }: Settings): UserLogin | null {
  const proxy = top.ssh_proxy?.value;
  if (typeof proxy !== 'string' || Object.hasOwn(ws.cluster().state.machines, proxy)) return null;

  const { env } = ws.ports;
  const login = loginOf(proxy, env['HOME'] || homedir(), env);
  const typed = proxy.replaceAll(/^.*@|:\d+$|[[\]]/g, '').toLowerCase();
  return login?.host.toLowerCase() === typed ? null : login;
}

/** Resolves an alias, and warns of the settings that it leaves out. */
export function settingsForExport(ws: WorkspaceView, settings: Settings): Settings {
  const alias = proxyAlias(ws, settings);
  const omitted: string[] = [];
  const isLocal = (key: string, value: unknown): boolean => {
    if (key === 'ssh_proxy') return alias !== null && alias.jumps.length > 0;
    return PATH_KEYS.includes(key) && path.isAbsolute(String(value));
  };
  const portable = (values: Settings['blocks'][string], prefix: string): Settings['blocks'][string] =>
    Object.fromEntries(
      Object.entries(values).filter(([key, { value, fromFile }]) => {
        if (fromFile && isLocal(prefix + key, value)) omitted.push(prefix + key);
        return !omitted.includes(prefix + key);
      }),
    );

  const top = { ...portable(settings.top, '') };
  if (alias !== null && top['ssh_proxy']) top['ssh_proxy'] = { ...top['ssh_proxy'], value: loginText(alias) };
  const blocks = Object.entries(settings.blocks).map(([name, values]) => [name, portable(values, `${name}.`)]);

  if (omitted.length > 0)
    ws.tell(
      'value_doubtful',
      `The export omits settings that only work on this computer: ${omitted.join(', ')}. The recipient sets them with belt cluster update.`,
    );
  return { ...settings, top, blocks: Object.fromEntries(blocks) };
}
