/** The cluster's keys that others may have, or that this computer lacks. */
import { cmd, type Command } from '../../hint.ts';
import { shellLine, type Problem, warning } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { keysRecord } from '../../swarm/records/keys.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { readNodeRows } from '../engines/node-readings.ts';

const keyCheck: ProblemCheck = {
  scopes: ['exposed-key/node', 'outdated-key/ssh'],
  isThorough: true,
  async run({ ws, swarm, status, read }) {
    const { diskExists, keyIdsOf } = await import('../../workspace/former-managers.ts');
    const { files, state } = ws.cluster();
    const own = keyIdsOf(files);
    const { ssh = null, former = [] } = await keysRecord.value(swarm);

    const problems: Problem[] = [];
    // A machine that has rejoined has the keys by right, or its agent has deleted them.
    const nodes = former.length === 0 ? [] : await read(readNodeRows);
    const members = new Set([...status.managers, ...nodes.filter(isAgentReady)].map(({ name }) => name));
    for (const manager of former.filter((one) => diskExists(one, state))) {
      const { name, machine, driver } = manager;
      // Another server may have taken the name.
      if (members.has(name) && (driver !== 'generic' || state.machines[name]?.id === machine)) continue;

      const exposed = (key: string, command: Command, more = ''): void => {
        const message = `The disk of the former manager ${name} may still have the ${key} key. Destroy the machine, or rotate the key.${more}`;
        problems.push(
          warning(`exposed-key/node/${name}/${key.toLowerCase()}`, message, command, { kind: 'machine', name }),
        );
      };
      if (own.cas.includes(manager.ca)) exposed('CA', cmd`belt certs rotate`);
      if (manager.hadController && manager.ssh === ssh)
        exposed(
          'SSH',
          cmd`belt ssh-key rotate`,
          " Also replace the controller's cloud, backup and webhook credentials.",
        );
    }

    if (ssh !== null && own.ssh !== null && own.ssh !== ssh) {
      const message =
        "This directory's SSH key is not the cluster's current one. Import a new export from the operator who rotated it.";
      problems.push(warning('outdated-key/ssh', message, cmd`belt cluster import`, { kind: 'key', name: 'ssh_key' }));
    }
    return { problems };
  },
};

/** The scope of the check that downloads the stored images. */
export const KEYS_IN_IMAGES = 'exposed-key/image';

const imageCheck: ProblemCheck = {
  scopes: [KEYS_IN_IMAGES],
  isThorough: true,
  async run({ ws, swarm }) {
    const { findExposedKeys } = await import('./stored-images.ts');
    const unchecked: string[] = [];
    const exposed = await findExposedKeys(ws, swarm, () => unchecked.push('The check of stored images is incomplete'));
    const problems = exposed.map(({ kind, name, message, next }) =>
      warning(`${KEYS_IN_IMAGES}/${kind}`, message, shellLine(next), { kind: 'image', name }),
    );
    return { problems, unchecked };
  },
};

export const KEY_CHECKS: readonly ProblemCheck[] = [imageCheck, keyCheck];
