/** Real S3 stores on loopback. `.ci/minio` and `.ci/seaweedfs` install them. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import { expect, vi } from 'vitest';

export const KEY = { id: 'belt-test', secret: 'belt-test-secret' };
const run = promisify(execFile);

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

/** Starts a store with the bucket `backups`. `request` calls it without belt's client. */
async function start({ program, args, env, folder, url, ca }) {
  const server = spawn(program, args, { cwd: folder, env: { HOME: folder, ...env }, stdio: 'ignore' });
  await once(server, 'spawn');
  const exited = once(server, 'exit');
  const stop = async () => {
    server.kill('SIGKILL');
    await exited;
  };

  const common = ['--silent', '--max-time', '30', '--noproxy', '*', ...(ca ? ['--cacert', ca] : [])];
  const signed = ['--aws-sigv4', 'aws:amz:us-east-1:s3', '--user', `${KEY.id}:${KEY.secret}`];
  const request = async (method, path, ...more) =>
    (await run('curl', [...common, ...signed, ...more, '--request', method, url + path])).stdout;
  try {
    await vi.waitFor(async () => expect(await request('PUT', '/backups')).toContain('BucketAlready'), {
      timeout: 120_000,
      interval: 500,
    });
  } catch (error) {
    await stop();
    throw error;
  }
  return { url, ca, request, stop };
}

const MINIO = '/opt/belt-minio/bin/minio';
const MINIO_ENV = {
  MINIO_ROOT_USER: KEY.id,
  MINIO_ROOT_PASSWORD: KEY.secret,
  MINIO_UPDATE: 'off',
  MINIO_BROWSER: 'off',
};

export async function startMinio(folder) {
  const [port] = await freePorts(1);
  const args = ['server', '--quiet', '--address', `127.0.0.1:${port}`, `${folder}/data`];
  return start({ program: MINIO, args, env: MINIO_ENV, folder, url: `http://127.0.0.1:${port}` });
}

/** MinIO with a certificate for 127.0.0.1 from a private CA. */
export async function startMinioWithTls(folder) {
  mkdirSync(`${folder}/certs`, { recursive: true });
  const issue = (args) =>
    run('openssl', `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes ${args}`.split(' '), { cwd: folder });
  await issue('-subj /CN=ca -keyout ca.key -out ca.crt');
  await issue(
    '-subj /CN=store -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -keyout certs/private.key -out certs/public.crt',
  );

  const [port] = await freePorts(1);
  return start({
    program: MINIO,
    args: ['server', '--quiet', '--certs-dir', 'certs', '--address', `127.0.0.1:${port}`, `${folder}/data`],
    env: MINIO_ENV,
    folder,
    url: `https://127.0.0.1:${port}`,
    ca: `${folder}/ca.crt`,
  });
}

export async function startSeaweed(folder) {
  mkdirSync(folder, { recursive: true });
  const identity = { name: 'belt', credentials: [{ accessKey: KEY.id, secretKey: KEY.secret }], actions: ['Admin'] };
  writeFileSync(`${folder}/s3.json`, JSON.stringify({ identities: [identity] }));

  const flags = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);
  const ports = await freePorts(flags.length);
  return start({
    program: '/opt/belt-seaweedfs/bin/weed',
    args: [
      ...['server', `-dir=${folder}`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false'],
      ...['-master.volumeSizeLimitMB=64', '-volume.max=50', '-s3', '-s3.config=s3.json', '-s3.port.iceberg=0'],
      ...flags.map((flag, index) => `${flag}=${ports[index]}`),
    ],
    folder,
    url: `http://127.0.0.1:${ports[0]}`,
  });
}
