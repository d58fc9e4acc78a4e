/** The scripts of `templates/` that belt runs over SSH in one piece. */
import { readTemplate } from '../../../src/files/template.ts';
import { memoize } from '../runtime/memoize.ts';
import { copySwarm, putSwarm } from './backups.ts';
import { manageController } from './controller.ts';
import { ENGINE_ERRORS, restartEngine, startEngine } from './engine-states.ts';
import { inspectHost, probeHost, readAuthority, readHostRules, writeHostRules } from './hosts.ts';
import { forceNewCluster, leaveSwarm } from './membership.ts';
import { ShellExit } from './shell-exit.ts';
import { authorizeSshKey, editSshKeys } from './ssh-keys.ts';

const SCRIPTS = {
  'adoption/inspect.sh': ({ world, machine }) => inspectHost(world, machine),
  'bootstrap/probe.sh': ({ machine }) => probeHost(machine),
  'bootstrap/offered-packages.sh': () => 'belt: unavailable libatomic1\n',
  'firewall/read.sh': ({ machine }) => readHostRules(machine),
  'firewall/write.sh': ({ machine, script }) => writeHostRules(machine, script),
  'adoption/authority.sh': ({ world, machine }) => readAuthority(world, machine),
  'adoption/authorize.sh': ({ machine, script }) => {
    machine.hasKey = /^action='?add/m.test(script);
    authorizeSshKey(machine, script);
    return 'belt: removed';
  },
  'bootstrap/own-config.sh': () => '\n\n\n',
  'bootstrap/take-away.sh': ({ world, machine }) => {
    leaveSwarm(world, machine);
    return Object.assign(machine, { hasAgent: false, nodeId: null, hostRules: null }) && '';
  },
  'adoption/unlabel.sh': () => '',
  'engine/set-swarm-aside.sh': () => '',
  'engine/log-position.sh': ({ machine }) => `belt: log running ${machine.engine.isManager ? '1 1' : '0 0'}\n`,
  'engine/control.sh': controlDocker,
  'engine/leave-swarm.sh': ({ world, machine }) => {
    leaveSwarm(world, machine);
    world.wake();
    return '';
  },
  'engine/reinit-swarm.sh': ({ world, machine }) => {
    forceNewCluster(world, machine);
    return '';
  },
  'engine/revive-swarm.sh': ({ world, machine }) => {
    if (machine.engine.error !== ENGINE_ERRORS.expired) return '';
    machine.engine.error = null;
    forceNewCluster(world, machine);
    return '';
  },
  'engine/restore-gossip.sh': () => '',
  /** Simulated repositories have a security update for a machine whose name is in `world.unpatched`. */
  'system/engine-updates.sh': ({ world, machine }) =>
    world.unpatched?.includes(machine.name) ? 'security runc 1.1.15+ds1-2+deb13u1\n' : '',
  /** A detached machine keeps its row in `world.belt.nodes`, so that an adoption finds its labels. */
  'adoption/uninstall.sh': ({ machine }) => Object.assign(machine, { hasAgent: false, isDetached: true }) && '',
  'bootstrap/generalize.sh': ({ machine }) => Object.assign(machine, { isGeneralized: true }) && '',
  'engine/copy-swarm.sh': ({ world }) => copySwarm(world),
  'engine/put-swarm.sh': ({ world, machine, script, stdin }) => putSwarm(world, machine, script, stdin),
  'system/stop-node.sh': ({ world, machine }) => {
    for (const container of machine.containers) container.state = 'exited';
    Object.assign(machine, { hasAgent: false, isReplaced: true, engineFault: 'stopped' });
    // A killed restore may have put Docker's state on a new machine, before the agents have a manager.
    const hasRestoredState = world.managers.length === 0 && world.machines.some(({ restoredSwarm }) => restoredSwarm);
    if (!hasRestoredState && world.managers.every((node) => !world.hostOf(node))) world.forgetSwarm();
    return '';
  },
  'system/ssh-key.sh': editSshKeys,
  'system/running-tasks.sh': ({ machine }) =>
    machine.containers.flatMap(({ state, service }) => (state === 'running' ? `belt: task ${service}\n` : [])).join(''),
  'keeper/manage.sh': ({ world, machine, script, stdin }) =>
    manageController(machine, /^action=(\w+)/m.exec(script)[1], stdin, world.state.controllerCrash),
};

function controlDocker({ world, machine, script }) {
  const control = /\bverb='?restart/.test(script) ? restartEngine : startEngine;
  if (!control(world, machine)) throw new ShellExit('Job for docker.service failed');
  return '';
}

/** The lines that rendering leaves as they are. */
const fixedLines = memoize((name) =>
  readTemplate(name)
    .split('\n')
    .filter((line) => !/^\s*#|\{\{/.test(line)),
);

/** Undoes `plainShell()`, also for the end of a command. */
export const decodeScript = (command) =>
  command
    .replace(/"\)"'$/, '')
    .replace(/\\(\d{3})|%%/g, (_, octal) => (octal ? String.fromCharCode(Number.parseInt(octal, 8)) : '%'));

/** Returns the script in an SSH command, and its simulation as `run` if it has one. */
export const findScript = memoize((command) => {
  const script = decodeScript(command);
  const name = Object.keys(SCRIPTS).find((one) => fixedLines(one).every((line) => script.includes(line)));

  const isLoginTest = /belt: root\ntrue\W*$/.test(script);
  return { name, script, run: isLoginTest ? () => '' : SCRIPTS[name] };
});
