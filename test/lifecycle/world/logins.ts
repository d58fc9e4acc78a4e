/** The users that the machines' SSH servers accept. Until a history sets `sshUsers`, they accept any. */
import { BeltError } from '../../../src/errors.ts';

export function withLoginCheck(world, ports) {
  const connect = async (options) => {
    const { machine, user } = options;
    if (world.state.sshUsers?.includes(user) === false)
      throw new BeltError('ssh_auth', `${machine} rejected the SSH key for user ${user}`, { machine });
    return ports.ssh.connect(options);
  };
  return { ...ports, ssh: { ...ports.ssh, connect } };
}
