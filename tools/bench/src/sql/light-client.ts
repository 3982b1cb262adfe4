/** Executes single statements over Hrana with `node:http`, at a fraction of the CPU time of `@libsql/client`. */
import { Agent, request } from 'node:http';

export interface LightStatement {
  readonly sql: string;
  readonly args: (string | number)[];
}

type Rows = readonly (readonly { readonly value?: string }[])[];

interface Pipeline {
  readonly results?: readonly { readonly response?: { readonly result: { readonly rows: Rows } } }[];
}

export function lightClient(url: string): (statement: LightStatement) => Promise<Rows> {
  const { hostname, port } = new URL(url);
  const options = {
    hostname,
    port,
    path: '/v2/pipeline',
    method: 'POST',
    agent: new Agent({ keepAlive: true }),
  };
  return async ({ sql, args }) => {
    const values = args.map((value) => ({
      type: typeof value === 'string' ? 'text' : 'integer',
      value: String(value),
    }));
    const body = await new Promise<string>((resolve, reject) => {
      request(options, (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
        response.on('error', reject).on('end', () => resolve(text));
      })
        .on('error', reject)
        .end(
          JSON.stringify({ requests: [{ type: 'execute', stmt: { sql, args: values } }, { type: 'close' }] }),
        );
    });
    const rows = (JSON.parse(body) as Pipeline).results?.[0]?.response?.result.rows;
    if (rows === undefined) throw new Error(`The statement failed: ${body}`);
    return rows;
  };
}
