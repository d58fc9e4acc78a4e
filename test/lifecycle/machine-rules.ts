/** The rules `two-swarms`, `wrong-machine` and `unleased`. They judge by what a command could have found out. */
import { files, ROOT } from './runtime/files.ts';

const isReachable = (machine) => machine?.isOn && !machine.isCutOff;
const cloudAnswers = ({ state }) => state.outage === undefined || state.outage.form === 'slow';
const isRecovery = ({ line }) => /^(swarm|backup) (restore|rebuild)/.test(line);

function isRecorded({ operator }, { name, listed }) {
  const [, { text }] = [...files].find(
    ([file]) => file.startsWith(`${ROOT}/${operator}/`) && file.endsWith('/state.json'),
  );
  return JSON.parse(text).body.machines[name]?.privateIpv4 === listed.privateIpv4;
}

/** Call this before `machine` starts a Raft group. The world has one swarm, so a second one ends the history. */
export function checkNewSwarm(world, process, machine) {
  if (world.leader === undefined || world.leader.id === machine.nodeId) return;

  const witness = world.belt.nodes
    .map((node) => world.hostOf(node))
    .find((one) => isReachable(one) && (cloudAnswers(world) || isRecorded(process, one)));
  const what = `${machine.name} started a swarm while ${world.leader.name} was leading`;
  if (witness) world.observer.fail('two-swarms', `${what}, as ${witness.name} could report`);
  else if (!/Cannot verify|last backed up/.test(process.stderr) && world.state.outage?.form !== 'empty')
    world.observer.fail('two-swarms', `${what}, without a warning`);
  world.isSplit = true;
  process.end('split');
}

/** A new pin label decides which copy is current, so it must wait for another operator's lease. */
export function checkPinChange(world, { pid, isRunning }, { node, set }) {
  const holder = Number(/"pid":(\d+)/.exec(world.belt.notes.lease?.text)?.[1]);
  if (holder !== pid && isRunning(holder) && Object.keys(set).some((key) => key.startsWith('belt.volume.')))
    world.observer.fail('unleased', `Data was pinned to ${node} while another command held the lease`);
}

/** Call this when an SSH login that was meant for `name` succeeds. */
export function checkLogin(world, name, machine) {
  const mayBeLost = machine.wasInLostRegion || (world.partition !== undefined && machine.home !== world);
  if (mayBeLost && name.startsWith(`${machine.name}-lost`)) return;
  if (machine.name !== name) world.observer.fail('wrong-machine', `A login to ${name} reached ${machine.name}`);
}

/** A relocation has ordered it beside a namesake, and belt has never logged in. */
export const isUnusedReplacement = ({ machines }, machine) =>
  machine.clusterId === undefined &&
  machines.some((other) => other !== machine && other.name === machine.name && other.wasInLostRegion);

/** Call this before the cloud starts, stops or destroys a machine. */
export function checkCloudAction(world, process, machine) {
  const { name } = machine;
  if (
    isUnusedReplacement(world, machine) ||
    (machine.wasInLostRegion &&
      !world.belt.nodes.some(({ id }) => id === machine.nodeId) &&
      /--relocate|--from-machine/.test(process.line))
  )
    return;

  // The fence powers off unreachable machines that the plan has named. `ungranted` covers their destruction.
  if (!isReachable(machine) && /Power off .*, which the cloud lists as running/.test(process.stderr)) return;

  const [verb, target] = process.words;
  if (isRecovery(process) || (/^(rm|stop)$/.test(verb) && /^\w+$/.test(target) && !process.words.includes(name)))
    world.observer.fail('wrong-machine', `belt ${process.line} changed ${name} in the cloud`);
}

/** Call this when a backup is restored. The records of later machines are lost, and only their cloud can name them. */
export function forgetMachinesAfter(world, takenAt) {
  if (cloudAnswers(world)) return;
  for (const machine of world.machines) if (machine.listed.createdAt > takenAt) machine.isRecordLost = true;
}

/** While the cloud answers at once, a name must mean the machine that has it now. */
export function checkTarget(world, { line, words: [verb, name], stdout, sawOtherHostKey, sawPowerOn }, exit) {
  const machine = world.named(name);
  if (!world.state.reusesAddresses || world.state.outage !== undefined || machine === undefined) return;

  const fail = (what) => world.observer.fail('wrong-machine', `belt ${line} ${what}`);
  // The managers may have no record of a machine that was created without them. The pinned key then stops the login.
  const isKnown = machine.wasCreatedWithQuorum && !machine.isRecordLost;
  if (sawOtherHostKey && isKnown) fail('expected the host key of an earlier machine');
  if (exit === 0 && verb === 'ip' && stdout.trim() !== machine.listed.publicIpv4) fail('printed a former address');
  if (exit === 0 && verb === 'stop' && machine.isOn && !sawPowerOn) fail('left the machine running');
}
