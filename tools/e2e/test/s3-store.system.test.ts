// The S3 store against a real server.
import { archiveStore } from '@cluster/manager/node';
import { archiveStoreConformance } from '@cluster/manager/testing/archive-store';
import { findSeaweedfs, type S3Server, startSeaweedfs } from '@cluster/programs/seaweedfs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const isMissing = findSeaweedfs() === undefined;

describe.skipIf(isMissing)(`the S3 store${isMissing ? ' (needs SeaweedFS: run .ci/install)' : ''}`, () => {
  let server: S3Server;
  let stop: () => Promise<void>;
  let stores = 0;
  beforeAll(async () => {
    server = await startSeaweedfs((cleanup) => (stop = cleanup));
  }, 180_000);
  afterAll(() => stop());

  // The earlier prefixes begin with each later one, so a listing without the slash would fail.
  archiveStoreConformance(() => archiveStore(`${server.bucket}/a/${'x'.repeat(20 - stores++)}`, server));

  it('reports a wrong secret key, and a missing bucket', async () => {
    const env = { ...server.env, AWS_SECRET_ACCESS_KEY: 'wrong' };
    await expect((await archiveStore(server.bucket, { env })).get('a', {})).rejects.toThrow('HTTP 403');
    await expect((await archiveStore('s3://missing', server)).get('a', {})).rejects.toThrow('NoSuchBucket');
  });
});
