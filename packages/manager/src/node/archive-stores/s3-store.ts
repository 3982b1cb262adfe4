/**
 * An archive in an S3 bucket, through the optional AWS SDK. Of the smaller libraries, `s3-lite-client` cannot cancel a request, and
 * `s3mini` has no session tokens. The SDK is given its region and credentials, so it never asks a metadata service.
 */
import type * as Sdk from '@aws-sdk/client-s3';
import { describeError } from '@cluster/core/support';
import { managerError } from '../../base/errors.ts';
import type { ArchiveStore } from '../../recovery/archive/store.ts';
import { objectBytesMax, type StoreRequest, storeRequest } from './store-request.ts';

type Env = Readonly<Record<string, string | undefined>>;

/** No message quotes the input, which may contain a credential. */
const invalid = (message: string): Error => managerError('MANAGER_CONFIG_INVALID', message);

function settingsOf(to: string, env: Env) {
  const variable = (name: string): string | undefined => env[`AWS_${name}`]?.trim() || undefined;
  const { bucket, path, parameters } = parseS3Url(to);
  const endpoint = parameters.get('endpoint') ?? variable('ENDPOINT_URL_S3') ?? variable('ENDPOINT_URL');
  if (endpoint !== undefined && !(/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint)))
    throw invalid(
      'The S3 endpoint must be a URL such as https://host:9000, without credentials or parameters.',
    );
  const region = parameters.get('region') ?? variable('REGION') ?? variable('DEFAULT_REGION');
  if (region === undefined ? endpoint === undefined : !/^[a-z\d-]+$/i.test(region))
    throw invalid(
      'S3 needs a valid region in AWS_REGION, or the URL of another provider in AWS_ENDPOINT_URL.',
    );
  const [accessKeyId, secretAccessKey] = [variable('ACCESS_KEY_ID'), variable('SECRET_ACCESS_KEY')];
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw invalid('S3 needs the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.');
  const sessionToken = variable('SESSION_TOKEN');
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) };
  return { bucket, path, endpoint, region: region ?? 'us-east-1', credentials };
}

async function loadSdk(): Promise<typeof Sdk> {
  // Bundlers accept a missing package only inside `try`.
  try {
    return await import('@aws-sdk/client-s3');
  } catch (cause) {
    throw managerError(
      'MANAGER_CONFIG_INVALID',
      'An S3 URL needs the package @aws-sdk/client-s3, which cannot be loaded.',
      {
        advice: 'Run `npm install @aws-sdk/client-s3` where @cluster/manager is installed.',
        cause,
      },
    );
  }
}

export async function openS3Store(to: string, env: Env): Promise<ArchiveStore> {
  const { bucket, path, endpoint, region, credentials } = settingsOf(to, env);
  const secrets = Object.values(credentials);
  const sdk = await loadSdk();
  const client = new sdk.S3Client({
    region,
    credentials,
    ...(endpoint !== undefined && { endpoint, forcePathStyle: true }),
    ignoreConfiguredEndpointUrls: true,
    // The mode `auto`, which an environment variable can select, asks the metadata service.
    defaultsMode: 'standard',
    // Many other providers reject these checksums. The signature covers the bytes, and the archive has its own.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  const root = `${path}/`.slice(1);
  const at = (name: string) => ({ Bucket: bucket, Key: root + name });

  /** The text of a server's error may quote the request, so only its code is kept. */
  const describe = (error: unknown): string => {
    const status = (error as Partial<Sdk.S3ServiceException>).$metadata?.httpStatusCode;
    const text = status === undefined ? describeError(error) : `${(error as Error).name} (HTTP ${status})`;
    return secrets.reduce((rest, secret) => rest.replaceAll(secret, '(hidden)'), text);
  };
  const request = <T>(
    what: StoreRequest,
    work: (call: { abortSignal: AbortSignal }) => Promise<T>,
  ): Promise<T> =>
    storeRequest(`s3://${bucket}${path}`, what, (abortSignal) => work({ abortSignal }), describe);

  return {
    put: (name, bytes, { signal }) =>
      request({ action: 'put', name, bytes: bytes.length, signal }, async (call) => {
        const { ETag } = await client.send(new sdk.PutObjectCommand({ ...at(name), Body: bytes }), call);
        if (ETag === undefined)
          throw new Error('the response has no ETag, so the endpoint is not an S3 server');
      }),
    get: (name, { signal }) =>
      request({ action: 'get', name, bytes: objectBytesMax, signal }, async (call) => {
        try {
          const { Body } = await client.send(new sdk.GetObjectCommand(at(name)), call);
          return (await Body?.transformToByteArray()) ?? new Uint8Array();
        } catch (error) {
          if (error instanceof sdk.NoSuchKey) return null;
          throw error;
        }
      }),
    async *list(prefix, { signal }) {
      let token: string | undefined;
      do {
        const input = { Bucket: bucket, Prefix: root + prefix, ContinuationToken: token };
        const page = await request({ action: 'list', name: prefix, signal }, async (call) => {
          const response = await client.send(new sdk.ListObjectsV2Command(input), call);
          const next =
            response.IsTruncated === true ? response.NextContinuationToken || undefined : undefined;
          // A shorter list would restore an older state.
          if (response.IsTruncated !== false && (next === undefined || next === input.ContinuationToken))
            throw new Error('the response is not a complete S3 listing');
          return { keys: (response.Contents ?? []).map(({ Key = '' }) => Key), next };
        });
        // Consoles create an empty object for each directory.
        for (const key of page.keys) if (!key.endsWith('/')) yield key.slice(root.length);
        token = page.next;
      } while (token !== undefined);
    },
    delete: (name, { signal }) =>
      request({ action: 'delete', name, signal }, async (call) => {
        await client.send(new sdk.DeleteObjectCommand(at(name)), call);
      }),
  };
}

/** @throws ClusterError `MANAGER_CONFIG_INVALID` */
export function parseS3Url(to: string): {
  readonly bucket: string;
  readonly path: string;
  readonly parameters: URLSearchParams;
} {
  const [, bucket, path = '', query] = /^s3:\/\/(\w[\w.-]+)((?:\/[\w=-][\w.=-]*)*)\/?(\?.*)?$/.exec(to) ?? [];
  const parameters = new URLSearchParams(query);
  if (bucket === undefined || parameters.keys().some((key) => key !== 'endpoint' && key !== 'region'))
    throw invalid(
      'The S3 URL must be s3://bucket/prefix, with only letters, digits and -_.= in its segments, and only the parameters endpoint and region. Credentials belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.',
    );
  return { bucket, path, parameters };
}
