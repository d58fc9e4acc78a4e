/** The journal's stored actions are data that programs read. Some are named after a command that no longer exists. */
const COMMANDS = new Map([
  ['keep --install', 'controller install'],
  ['swarm backup', 'backup'],
  ['swarm restore', 'backup restore'],
  ['volume restore', 'backup restore --volume'],
]);

/** What people see in place of a stored action. */
export const commandOfAction = (action: string): string => COMMANDS.get(action) ?? action;

/** Begins the action of a whole command, which keeps it apart from the steps that an interrupted operation resumes from. */
export const COMMAND_PREFIX = 'belt ';

/** Begins the result of an entry whose command was cancelled or killed. */
export const INTERRUPTED = 'interrupted';

export type ShownState = 'begun' | 'done' | 'failed' | 'interrupted';

export function shownState(entry: { state: 'intended' | 'done' | 'failed'; interrupted: boolean }): ShownState {
  if (entry.interrupted) return 'interrupted';
  return entry.state === 'intended' ? 'begun' : entry.state;
}

/** An entry's result, or else why it began. The state already shows an interruption. */
export const reasonOf = ({ why, says }: { readonly why: string; readonly says: string }): string =>
  says === '' || says.toLowerCase() === INTERRUPTED ? why : says;
