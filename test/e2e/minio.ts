/** MinIO, an S3 server that verifies signatures and checksums. `.ci/minio` installs it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { sh, until } from './stage.ts';

const MINIO = '/opt/belt-minio/bin/minio';

/**
 * Serves the bucket `backups` from `folder` on `host`, the gateway of a cluster's network. Every MinIO also listens on
 * loopback, and shares that port with the others, so a store on loopback requires a `port` of its own.
 */
export async function startMinio(folder, host, { id = 'belt-test', secret = 'belt-test-secret', port = 9000 } = {}) {
  const url = `http://${host}:${port}`;
  const credentials = { MINIO_ROOT_USER: id, MINIO_ROOT_PASSWORD: secret };
  const server = spawn(MINIO, ['server', '--quiet', '--address', `${host}:${port}`, `${folder}/data`], {
    env: { ...credentials, HOME: folder, MINIO_UPDATE: 'off', MINIO_BROWSER: 'off' },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  await once(server, 'spawn');
  const exited = once(server, 'exit');
  const stop = async () => {
    server.kill('SIGKILL');
    await exited;
  };
  const signed = ['--aws-sigv4', 'aws:amz:us-east-1:s3', '--user', `${id}:${secret}`];
  const request = async (method) =>
    (await sh('curl', ['--silent', '--noproxy', '*', ...signed, '--request', method, `${url}/backups`])).stdout;
  try {
    await until('the bucket exists', 120_000, async () => (await request('PUT')).includes('BucketAlreadyOwnedByYou'));
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    url,
    env: { AWS_ENDPOINT_URL_S3: url, AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret },
    /** The keys of all objects, read without belt's client. */
    keys: async () => [...(await request('GET')).matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => key),
    stop,
  };
}
