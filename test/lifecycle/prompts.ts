/** Answers belt's prompts, and notes what the operator has agreed to for the rule `ungranted`. */
import { expandRanges } from '../../src/range/expand.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { WHOLE_CLUSTER } from './grants.ts';
import { processes } from './runtime/clock.ts';

const NAME = /[a-z][\w-]*/g;
const RANGE = /[a-z][a-z\d-]*\[[\d:,]+\][a-z\d-]*/g;

const namesIn = (text) =>
  new Set([...(text.match(NAME) ?? []), ...(text.match(RANGE) ?? []).flatMap((one) => expandRanges([one]))]);

/** Remembers which existing machines the operator has agreed to lose. A later machine of that name is not covered. */
function noteAgreement(process, { message }) {
  const { world } = process.io;
  const seen = `${process.stdout}\n${message}`;
  const names = namesIn(seen);
  process.agreed = `${process.agreed ?? ''}\n${seen}`;

  for (const machine of world.machines) {
    if (names.has(machine.name) || WHOLE_CLUSTER.test(process.line)) process.condemned.add(machine.uid);
    // Any later command may finish the removal of a lost machine.
    const isLostName = [...names].some((name) => name.startsWith(`${machine.name}-lost`));
    if (process.line.startsWith('rm ') && (isLostName || names.has(machine.name))) machine.wasGivenUp = true;
    if (process.line.startsWith('swarm leave ') && names.has(machine.name)) machine.leavingNodeId = machine.nodeId;
  }
}

/** Takes the next of the command's `answers`. Its `steps` happen while the prompt waits. */
async function answer(process) {
  const { agrees = false, steps = [] } = process.answers.shift() ?? {};
  for (const step of steps) await process.meanwhile(step);
  return agrees;
}

const { prompt } = Workspace.prototype;

Workspace.prototype.prompt = async function (question) {
  const process = processes.getStore();
  if (process?.answers === undefined) {
    await prompt.call(this, question);
    if (process?.condemned) noteAgreement(process, question);
    return;
  }

  // A machine that is created during the prompt was not on the screen.
  const existing = new Set(process.io.world.machines.map(({ uid }) => uid));
  const atTerminal = Object.create(this, { listener: { value: { ask: () => answer(process) } } });
  await prompt.call(atTerminal, question);
  const before = new Set(process.condemned);
  noteAgreement(process, question);
  for (const uid of process.condemned) if (!before.has(uid) && !existing.has(uid)) process.condemned.delete(uid);
};
