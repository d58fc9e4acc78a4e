/** Invitations in the histories of `servers.ts`. The rule `invitation` keeps its own count of who may join. */
import { clock } from './runtime/clock.ts';
import { finish, newServer } from './servers.ts';
import { nodeOn } from './world/agents.ts';
import { hostKeyOf } from './world/hosts.ts';

const JOIN_MS = 1_200_000;

/** `call` of `templates/adoption/invitation.sh`. Resolves with the answer, or with `silent`. */
async function call(simulation, server, token, path, seconds) {
  const form = { token, port: 22, user: 'root', hostKey: hostKeyOf(server) };
  for (const end = clock.now + seconds * 1000; clock.now < end; await clock.sleep(2_000)) {
    const { hasEnded, servers } = simulation.controller;
    const listener = server.isOn && !hasEnded && servers.get('https');
    const answer =
      listener && (await Promise.race([listener.post(path, form, server.listed.privateIpv4), clock.sleep(30_000)]));
    if (answer) return answer;
  }
  return 'silent';
}

/** The rest of that script. */
async function runScript(simulation, server, token) {
  let answer = await call(simulation, server, token, '/check', 45);
  if (!answer.startsWith('key')) return answer;

  server.hasKey = true;
  answer = await call(simulation, server, token, '/join', 120);
  for (const end = clock.now + JOIN_MS; answer.startsWith('joining') && clock.now < end;) {
    await clock.sleep(2_000);
    answer = await call(simulation, server, token, '/status', 120);
  }
  if (/^(refused|failed)/.test(answer)) server.hasKey = false;
  return answer;
}

async function endFaults(simulation) {
  simulation.controllerFault = undefined;
  await simulation.rebooted;
}

function requireWorker({ world, ledger, dutyError = 'none' }, server, answer) {
  if (nodeOn(world, server)?.role !== 'worker')
    ledger.fail('invitation', `An invited machine is not a worker: ${answer} (controller's last error: ${dutyError})`);
}

async function useInvitation(simulation, { age, isMistyped }) {
  const { world, ledger, invitations } = simulation;
  const invitation = invitations.at(-1 - age) ?? invitations[0];
  if (invitation === undefined) return endFaults(simulation);

  const { token, expiresAt, isRevoked, requiresApproval, waiting } = invitation;
  const isValid = !isMistyped && !isRevoked && clock.now < expiresAt && invitation.uses > 0;
  const server = newServer(world, 'guest');
  let answer = await runScript(simulation, server, isMistyped ? `${token}0` : token);
  await endFaults(simulation);
  if (isValid && /^(failed|silent)/.test(answer)) answer = await runScript(simulation, server, token);
  simulation.trace.push({ do: 'answer', answer });

  if (!isValid) {
    if (server.hasKey || server.hasAgent) ledger.fail('invitation', `An invalid invitation was accepted: ${answer}`);
    return world.destroy(server);
  }

  invitation.uses -= 1;
  if (clock.now >= expiresAt && /^(refused|silent)/.test(answer)) return;
  if (!requiresApproval) return requireWorker(simulation, server, answer);

  if (server.hasAgent || !answer.startsWith('pending'))
    ledger.fail('invitation', `A machine is not waiting for approval: ${answer}`);
  waiting.push({ server, name: answer.split(' ').at(-1) });
}

/** Resolves with the machine's row once the controller has finished with it. */
async function approve(simulation, name) {
  await simulation.step({ belt: `swarm invite --approve ${name}`, exit: 0 });
  for (const end = clock.now + JOIN_MS; clock.now < end;) {
    await clock.sleep(30_000);
    await endFaults(simulation);
    const { stdout } = await simulation.step({ belt: 'swarm invitations --json', exit: 0 });
    const row = JSON.parse(stdout)
      .flatMap(({ machines }) => machines)
      .find((one) => one.name === name);
    if (row.status !== 'joining') return row;
  }
}

export const INVITATION_EVENTS = {
  invite: async (simulation, { uses, autoApprove, faults }) => {
    if (simulation.invitations.length === 0) await simulation.step({ do: 'run-controller', duty: 'invitations' });
    const belt = `swarm invite --json --prefix node --expires 5m --uses ${uses}${autoApprove ? ' --auto-approve' : ''}`;
    const { exit, stdout } = await finish(simulation, belt, faults);
    if (exit !== 0) return;

    const { id, command, expires } = JSON.parse(stdout);
    const [, token] = /BELT_INVITATION=(\w+)/.exec(command);
    const requiresApproval = uses > 1 && !autoApprove;
    simulation.invitations.push({ id, token, uses, requiresApproval, expiresAt: Date.parse(expires), waiting: [] });
  },
  revoke: async (simulation, { faults }) => {
    const invitation = simulation.invitations.findLast(({ isRevoked }) => !isRevoked);
    if (invitation === undefined) return;
    await finish(simulation, `swarm invite --revoke ${invitation.id}`, faults);
    invitation.isRevoked = true;
  },
  'use-invitation': useInvitation,
  approve: async (simulation) => {
    for (const { waiting, isRevoked } of simulation.invitations)
      for (const { server, name } of waiting.splice(0)) {
        if (server.hasAgent) simulation.ledger.fail('invitation', 'A machine got an agent without approval');
        if (isRevoked) continue;

        let row = await approve(simulation, name);
        if (row?.status === 'failed') row = await approve(simulation, name);
        requireWorker(simulation, server, row?.error);
      }
    await endFaults(simulation);
  },
};
