/** The journal's stored actions are data that programs read. Some are named after a command that no longer exists. */
const COMMANDS = new Map([
  ['keep --install', 'controller install'],
  ['swarm backup', 'backup'],
  ['swarm restore', 'backup restore'],
  ['volume restore', 'backup restore --volume'],
]);

/** What people see in place of a stored action. */
export const commandOfAction = (action: string): string => COMMANDS.get(action) ?? action;
