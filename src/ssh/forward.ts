/** TCP forwarding through an SSH connection. */
import type { Duplex } from 'node:stream';
import type { Client as Ssh2Client } from 'ssh2';

import type { BeltError } from '../errors.ts';

/** Opens a forwarded connection to `host:port`. Rejects with the server's error, converted by `refusal`. */
export function forwardThrough(
  client: Ssh2Client,
  host: string,
  port: number,
  refusal: (reason: Error) => BeltError,
): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    try {
      client.forwardOut('127.0.0.1', 0, host, port, (error, stream) =>
        error === undefined ? resolve(readWhenDestroyed(stream)) : reject(refusal(error)),
      );
    } catch (error) {
      // ssh2 throws if the connection is closing.
      reject(refusal(error as Error));
    }
  });
}

/** Discards unread data when the stream is destroyed, because a channel closes only after all data is read. */
function readWhenDestroyed(stream: Duplex): Duplex {
  const destroy = stream.destroy.bind(stream);
  stream.destroy = (error) => {
    // The stream is paused when its pipe destination ends.
    stream.on('pause', () => stream.resume());
    return destroy(error).resume();
  };
  return stream;
}
