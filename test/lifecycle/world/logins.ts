/** The users that the machines' SSH servers accept. Until a history sets `sshUsers`, they accept any. */
import { BeltError } from '../../../src/errors.ts';
import { checkSshKey } from './ssh-keys.ts';

export function withLoginCheck(world, ports) {
  const connect = async (options) => {
    const { machine, user } = options;
    if (world.state.sshUsers?.includes(user) === false)
      throw new BeltError('ssh_auth', `${machine} rejected the SSH key for user ${user}`, { machine });
    const connection = await ports.ssh.connect(options);
    const host = world.machines.find(({ uid }) => uid === connection.hostKey.fingerprint);
    if (host !== undefined) checkSshKey(world, host, options.privateKey);
    return connection;
  };
  return { ...ports, ssh: { ...ports.ssh, connect } };
}
