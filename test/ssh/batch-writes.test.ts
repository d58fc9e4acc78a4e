import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { connectSsh } from '../../src/ssh/client.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { SSHD_MISSING, startSshd } from './sshd.ts';

test.skipIf(SSHD_MISSING !== false)('login, one command and disconnect take at most twelve writes', async () => {
  const pair = generateSshKeyPair('test');
  await using sshd = await startSshd({ authorizedKeys: [pair.publicKey] });
  let writes = 0;
  const via = async (host: string, port: number) => {
    const socket = connect({ host, port, noDelay: true });
    await once(socket, 'connect');
    const { _write: one, _writev: several } = socket;
    socket._write = (...all) => (writes++, one.apply(socket, all));
    socket._writev = (...all) => (writes++, several?.apply(socket, all));
    return socket;
  };
  const connection = await connectSsh({ ...sshd, privateKey: pair.privateKey, hostKey: 'first-sight', via });
  expect(await connection.exec('echo yes')).toMatchObject({ stdout: 'yes\n' });
  await connection.close();
  expect(writes).toBeLessThanOrEqual(12);
});
