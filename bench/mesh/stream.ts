/** One end of a connection, for `main.ts`: `stream.ts serve ADDRESS PORT`, or `stream.ts measure ADDRESS PORT`. */
import { connect, createServer, type Socket } from 'node:net';

const [role, host = '', port = ''] = process.argv.slice(2);
const CHUNK = Buffer.alloc(256 * 1024);
/** The duration of the throughput test in ms, and the number of timed round trips. */
const THROUGHPUT_TEST_MS = 3000;
const ROUND_TRIPS = 2000;

/** The first byte selects the mode: `s` for an endless stream, or `e` for an echo. */
function handleConnection(socket: Socket): void {
  socket.setNoDelay(true);
  socket.on('error', () => socket.destroy());
  socket.once('data', (mode) => {
    if (mode[0] === 'e'.charCodeAt(0)) return void socket.on('data', (bytes) => socket.write(bytes));
    const writeChunks = (): void => {
      while (!socket.destroyed && socket.write(CHUNK));
    };
    socket.on('drain', writeChunks);
    writeChunks();
  });
}

async function open(mode: 's' | 'e'): Promise<Socket> {
  const socket = connect({ host, port: Number(port), noDelay: true });
  await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject));
  socket.write(mode);
  return socket;
}

async function megabytesPerSecond(): Promise<number> {
  const socket = await open('s');
  let bytes = 0;
  socket.on('data', (part) => (bytes += part.length));
  await new Promise((resolve) => setTimeout(resolve, THROUGHPUT_TEST_MS));
  socket.destroy();
  return bytes / 1000 / THROUGHPUT_TEST_MS;
}

/** The median round trip of one byte, µs. */
async function roundTripUs(): Promise<number> {
  const socket = await open('e');
  await new Promise((resolve) => setTimeout(resolve, 100));
  const times: number[] = [];
  for (let trip = 0; trip < ROUND_TRIPS; trip += 1) {
    const startedAt = performance.now();
    socket.write('.');
    await new Promise((resolve) => socket.once('data', resolve));
    times.push(performance.now() - startedAt);
  }
  socket.destroy();
  return 1000 * (times.sort((a, b) => a - b)[ROUND_TRIPS / 2] ?? 0);
}

if (role === 'serve') createServer(handleConnection).listen(Number(port), host);
else process.stdout.write(JSON.stringify({ mbs: await megabytesPerSecond(), us: await roundTripUs() }));
