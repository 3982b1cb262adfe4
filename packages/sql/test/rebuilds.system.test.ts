// Table rebuilds by a client that opens a stream for each call.
import { toPromise } from '@cluster/core/support';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { type Client, createClient } from '@libsql/client';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { importSql, libsqlClient, migrate, sqlite } from '../src/node.ts';
import { ClusterAccess, hostOf } from '../src/node/clients/cluster.ts';
import { type PragmaRecord, statusOf, withEvent } from '../src/node/clients/rebuilds/pragma-record.ts';
import { LocalTransaction } from '../src/node/clients/transaction.ts';
import { serveSql, type SqlServer } from '../src/node/server.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let manager: ClusterNetworkManager;
let server: SqlServer;
let client: Client;
beforeAll(async () => {
  manager = await cluster.startNode('n');
  server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true });
  cluster.defer(() => server.close());
  client = createClient({ url: server.url });
  await vi.waitFor(() => turnedOff(25), 30_000);
});
afterAll(() => cluster.stop());

async function store(value: object, key = 'sql-pragmas/foreign_keys'): Promise<void> {
  const commit = {
    if: [],
    put: [{ key, value: JSON.stringify(value) }],
    remove: ['sql-pragmas/legacy_alter_table'],
  };
  await toPromise<unknown>((done) => hostOf(manager)?.controlStore?.()?.commit(commit, done));
}

/** As if a stream had sent nothing but `OFF` so long ago. */
function turnedOff(hoursAgo: number): Promise<void> {
  return store(withEvent(null, { kind: 'set', stream: 'a', atMs: Date.now() - hoursAgo * 3_600_000 }) ?? {});
}

/** One request of a stream that stays open. @returns its baton. */
async function post(sql: string, baton: string | null = null): Promise<string> {
  const body = JSON.stringify({ baton, requests: [{ type: 'sequence', sql }] });
  const response = await fetch(`${server.url}/v2/pipeline`, { method: 'POST', body });
  const answer = (await response.json()) as { baton: string; results: unknown };
  expect(answer.results).toMatchObject([{ type: 'ok' }]);
  return answer.baton;
}

beforeEach(async () => {
  const { rows } = await manager.query(
    "SELECT 'DROP ' || type || ' ' || name || ';' FROM sqlite_schema WHERE type <> 'trigger'",
  );
  await manager.query(`PRAGMA foreign_keys = OFF; ${rows.join('')}
    CREATE TABLE posts (id INTEGER PRIMARY KEY, title TEXT);
    CREATE TABLE sections (post REFERENCES Posts ON DELETE CASCADE);
    INSERT INTO posts VALUES (1, 'a'), (2, 'b'); INSERT INTO sections VALUES (1), (1), (2)`);
  await turnedOff(25);
});

const off = 'PRAGMA foreign_keys = OFF';
const on = 'PRAGMA foreign_keys = ON';
const dump = `${off}; BEGIN; CREATE TABLE loaded (a); COMMIT`;
const copy = (name: string): string[] => [
  `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, heading TEXT NOT NULL)`,
  `INSERT INTO ${name} SELECT * FROM posts`,
];
const swap = (name: string): string[] => [
  'DROP TABLE IF EXISTS main."POSTS"',
  `ALTER TABLE ${name} RENAME TO posts`,
];
const rebuild = (name: string): string[] => [...copy(name), ...swap(name)];
const sections = async (): Promise<unknown> =>
  (await client.execute('SELECT count(*) FROM sections')).rows[0]?.[0];
async function run(
  statements: readonly string[],
  target: { execute(sql: string): Promise<unknown> } = client,
): Promise<void> {
  for (const sql of statements) await target.execute(sql);
}

const ways: Record<string, (statements: string[]) => Promise<unknown>> = {
  'single statements': run,
  'a batch': (statements) => client.batch(statements),
  'one string': (statements) => client.execute(statements.join(';')),
  'a sequence': (statements) => client.executeMultiple(statements.join(';')),
  'a transaction': async (statements) => {
    const transaction = await client.transaction();
    try {
      await run(['SAVEPOINT migration', ...statements, 'RELEASE migration'], transaction);
      await transaction.commit();
    } finally {
      transaction.close();
    }
  },
};

it.each(Object.entries(ways))('keeps child rows and views in a rebuild by %s', async (_, send) => {
  await run(['CREATE VIEW everything AS SELECT * FROM posts', off]);
  await send(rebuild('scratch'));
  expect(await sections()).toBe(3);
  expect((await client.execute('SELECT heading FROM everything')).rows).toHaveLength(2);
});

it.each(Object.entries(ways))('keeps child rows in a plain DROP TABLE after OFF by %s', async (_, send) => {
  await run([off]);
  await send(['DROP TABLE posts']);
  expect(await sections()).toBe(3);
});

it.each(Object.entries(ways))('refuses a cascade after a dump by %s', async (_, send) => {
  await post(dump);
  await expect(send(['DROP TABLE posts'])).rejects.toThrow('rows of sections');
  await expect(send(['ALTER TABLE posts RENAME TO old', 'DROP TABLE old'])).rejects.toThrow(
    'rows of sections',
  );
  expect(await sections()).toBe(3);
});

it.each<[string, () => Promise<unknown>]>([
  ['no PRAGMA', () => run([])],
  ['ON alone', () => run([on])],
  ['OFF and ON in one request', () => post(`${dump}; ${on}`)],
  ['OFF and ON on one stream', async () => post(on, await post('CREATE TABLE loaded (a)', await post(off)))],
  [
    'OFF and ON on each of two streams',
    async () => {
      for (const baton of [await post(off), await post(dump)]) await post(on, baton);
    },
  ],
])('cascades after %s, whatever other tables hold', async (_, send) => {
  await send();
  await run([...copy('posts_2'), ...copy('posts_tmp'), 'DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

it("ignores another token's OFF", async () => {
  await store(
    withEvent(null, { kind: 'set', stream: 'a', atMs: Date.now() }) ?? {},
    'sql-pragmas/foreign_keys/app2',
  );
  expect((await ClusterAccess.of(manager).pragmas.status('app', 'foreign_keys')).state).toBe('default');
});

it('enforces RESTRICT after a dump, and drops a parent after its child', async () => {
  await run(['CREATE TABLE pins (post REFERENCES posts ON DELETE RESTRICT)', 'INSERT INTO pins VALUES (1)']);
  await post(dump);
  await expect(
    client.batch(['DROP TABLE sections', ...copy('posts_new'), 'DROP TABLE posts']),
  ).rejects.toThrow('FOREIGN KEY');
  await client.batch(['DROP TABLE pins', 'DROP TABLE sections', 'DROP TABLE posts']);
});

it('enforces foreign keys for other writes during a rebuild', async () => {
  await run([off, ...copy('new_posts'), 'DELETE FROM posts WHERE id = 1']);
  await expect(run(['INSERT INTO sections VALUES (9)'])).rejects.toThrow('FOREIGN KEY');
  expect(await sections()).toBe(1);
});

it.each<[string, string, () => Promise<unknown>]>([
  ['a long copy', 'scratch', () => turnedOff(1)],
  ["another process's ON", 'scratch', () => run([on])],
  ["another process's OFF and ON", 'scratch', () => post(`${dump}; ${on}`)],
  ['a record of 0.6', 'scratch', () => store({ atMs: Date.now(), isReset: false })],
  ['a lost PRAGMA', 'new_posts', () => turnedOff(25)],
  ['a lost PRAGMA', 'posts_new', () => turnedOff(25)],
  ['a lost PRAGMA', '__new_posts', () => turnedOff(25)],
])('refuses the DROP after %s beside %s, with advice that works', async (_, name, disturb) => {
  await run([off, ...copy(name)]);
  await disturb();
  await expect(run(swap(name))).rejects.toThrow(/rows of sections.*send PRAGMA foreign_keys = OFF/);
  await run([off, ...swap(name)]);
  expect(await sections()).toBe(3);
});

it('refuses the DROP once the stream of the OFF has written, with advice for a cascade', async () => {
  await post('CREATE TABLE loaded (a)', await post(off));
  await expect(run(['DROP TABLE posts'])).rejects.toThrow('DELETE FROM posts');
  await run(['DELETE FROM posts', 'DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

it('keeps child rows in doubt, for a conventional name and for a batch that replaces its table', async () => {
  await post(dump);
  await run([...rebuild('new_posts'), on]);
  await client.batch(rebuild('scratch'));
  expect(await sections()).toBe(3);
});

it('ends the doubt ten minutes after a write or an ON, and keeps it for streams beyond the limit', () => {
  const set = withEvent(null, { kind: 'set', stream: 'a', atMs: 0 });
  const states = (record: PragmaRecord | null): string =>
    [9, 11, 1439, 1441].map((minutes) => statusOf(record, minutes * 60_000).state).join();
  expect(states(set)).toBe('unused,doubtful,doubtful,default');
  for (const event of [{ kind: 'write', stream: 'a' }, { kind: 'reset' }] as const)
    expect(states(withEvent(set, { ...event, atMs: 1 }))).toBe('doubtful,default,default,default');
  let crowded = set;
  for (let at = 0; at < 100; at++) crowded = withEvent(crowded, { kind: 'write', stream: `s${at}`, atMs: 1 });
  expect([crowded?.streams.length, states(crowded)]).toEqual([16, 'doubtful,doubtful,doubtful,default']);
});

it.each(['__new_posts', 'posts__temp_alter'])(
  'trusts the generated name %s after a long copy',
  async (name) => {
    await turnedOff(1);
    await run(rebuild(name));
    expect(await sections()).toBe(3);
  },
);

it('refuses a rename that relies on the legacy_alter_table of another stream', async () => {
  const statements = [off, 'PRAGMA legacy_alter_table = ON', 'ALTER TABLE posts RENAME TO old'];
  await expect(run(statements)).rejects.toThrow('as one SQL string');
  await run([
    `${statements.join(';')}; CREATE TABLE posts (id INTEGER PRIMARY KEY); INSERT INTO posts SELECT id FROM old; DROP TABLE old`,
  ]);
  expect(await sections()).toBe(3);
});

it('rolls back a transaction whose replay has other results', async () => {
  await run([off]);
  const transaction = await client.transaction();
  await expect(run(['SELECT hex(randomblob(16))', ...rebuild('new_posts')], transaction)).rejects.toThrow(
    'replayed',
  );
  await expect(transaction.commit()).rejects.toThrow('replayed');
  expect(await sections()).toBe(3);
});

it('keeps refusing for 24 hours after a refusal, also after ON', async () => {
  await post(dump);
  await expect(run(['DROP TABLE posts'])).rejects.toThrow('sharedPragmas');
  await run([on]);
  const clock = vi.spyOn(ClusterAccess.of(manager).ports.wallClock, 'nowMs');
  onTestFinished(() => clock.mockRestore());
  for (const hours of [0.2, 24.1]) {
    clock.mockImplementation(() => Date.now() + hours * 3_600_000);
    await expect(run(['DROP TABLE posts'])).rejects.toThrow('rows of sections');
  }
  clock.mockImplementation(() => Date.now() + 48.2 * 3_600_000);
  await run(['DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

it('keeps a refusal among more streams than a record holds', () => {
  let record = withEvent(null, { kind: 'refusal', atMs: 0 });
  for (let at = 0; at < 40; at++) record = withEvent(record, { kind: 'write', stream: `s${at}`, atMs: 1 });
  expect(statusOf(withEvent(record, { kind: 'reset', atMs: 2 }), 23 * 3_600_000).state).toBe('doubtful');
});

const [dropPosts, dropSections] = ['DROP TABLE posts', 'DROP TABLE sections'];
const keep = 'CREATE TABLE kept AS SELECT *, random() AS r FROM sections';
const notes = (action: string): string[] => [
  `CREATE TABLE notes (id, post REFERENCES posts ON DELETE ${action})`,
  'INSERT INTO notes VALUES (7, 1)',
];
const tables = async (): Promise<string> =>
  (await manager.query('SELECT name FROM sqlite_schema ORDER BY name')).rows.join();

describe.each(['a batch', 'one string'])('in doubt, %s', (way) => {
  beforeEach(() => turnedOff(1));

  it.each<[string, string[], string]>([
    ['drops the child later', [dropPosts, dropSections], ''],
    ['copies the child first', [keep, dropPosts, dropSections], 'kept'],
    ['empties the child first', ['DELETE FROM sections', dropPosts], 'sections'],
    ['renames the child and drops it', ['ALTER TABLE sections RENAME TO s', 'DROP TABLE s', dropPosts], ''],
    [
      'copies only what stays the same',
      [
        ...notes('SET NULL'),
        dropPosts,
        'CREATE TABLE ids AS SELECT id FROM notes',
        'DROP TABLE notes',
        dropSections,
      ],
      'ids',
    ],
  ])('is accepted if it %s', async (_, statements, left) => {
    await ways[way]?.(statements);
    expect(await tables()).toBe(left);
  });

  it.each<[string, string[]]>([
    ['copies the child after the cascade', [dropPosts, keep, dropSections]],
    ['creates a child', [dropSections, ...notes('CASCADE'), dropPosts]],
    ['creates a child whose key would be cleared', [dropSections, ...notes('SET NULL'), dropPosts]],
    [
      'renames the parent of a new child',
      [dropSections, ...notes('CASCADE'), 'ALTER TABLE posts RENAME TO p', 'DROP TABLE p'],
    ],
    ['empties the parent first', ['DELETE FROM posts', dropPosts]],
  ])('is refused if it %s, with advice that works', async (_, statements) => {
    await expect(ways[way]?.(statements)).rejects.toThrow('was refused');
    expect([await tables(), await sections()]).toEqual(['posts,sections', 3]);
    await run([off]);
    await ways[way]?.(statements);
  });

  it('is refused if a trigger changes the last row of a long table', async () => {
    await run([
      'CREATE TABLE counts (n)',
      `INSERT INTO counts VALUES ${Array(1500).fill('(0)').join()}`,
      'CREATE TRIGGER counted AFTER DELETE ON sections BEGIN UPDATE counts SET n = 1 WHERE rowid = 1500; END',
    ]);
    await expect(ways[way]?.([dropPosts, dropSections])).rejects.toThrow('was refused');
  });
});

/** Commits a write after each of the first dry runs, before whatever follows it. */
function afterDryRuns(count: number, sql: string): void {
  const access = ClusterAccess.of(manager);
  const ended = vi.spyOn(LocalTransaction.prototype, 'abandon');
  const [localReplica, write] = [access.localReplica.bind(access), access.write.bind(access)];
  let done = 0;
  const interfere = async (): Promise<void> => {
    if (done >= Math.min(count, ended.mock.calls.length)) return;
    done++;
    await manager.query(sql);
  };
  vi.spyOn(access, 'localReplica').mockImplementation(() => interfere().then(localReplica));
  vi.spyOn(access, 'write').mockImplementation((script) => interfere().then(() => write(script)));
  onTestFinished(() => void vi.restoreAllMocks());
}

describe('the check of a DROP in doubt', () => {
  beforeEach(() => turnedOff(1));

  it('sees a child that a string creates in a transaction, and undoes only that string', async () => {
    const transaction = await client.transaction();
    onTestFinished(() => transaction.close());
    await transaction.execute(dropSections);
    for (const rest of [[], ['CREATE TABLE kept AS SELECT * FROM seen', 'DROP TABLE notes']])
      await expect(
        transaction.execute(
          [...notes('CASCADE'), 'CREATE VIEW seen AS SELECT * FROM notes', dropPosts, ...rest].join(';'),
        ),
      ).rejects.toThrow('rows of notes');
    await transaction.commit();
    expect(await tables()).toBe('posts');
  });

  it.each([
    [[dropPosts, 'CREATE TABLE other (n)', 'DROP TABLE notes'], 'other'],
    [['DELETE FROM notes', dropPosts], 'notes'],
  ])('accepts a string in a transaction that ends with %j', async (rest, left) => {
    await ways['a transaction']?.([[dropSections, ...notes('CASCADE'), ...rest].join(';')]);
    expect(await tables()).toBe(left);
  });

  it('follows its own advice for a string in a transaction', async () => {
    await run([dropSections, off]);
    await ways['a transaction']?.([
      [...notes('CASCADE'), 'ALTER TABLE posts RENAME TO p', 'DROP TABLE p'].join(';'),
    ]);
    expect((await manager.query('SELECT id FROM notes')).rows).toEqual([[7]]);
  });

  it('accepts a batch beside constant inserts into a table that it writes to', async () => {
    await run(['CREATE TABLE audit (n)']);
    afterDryRuns(Infinity, 'INSERT INTO audit VALUES (0)');
    await client.batch([dropPosts, dropSections, 'INSERT INTO audit VALUES (1)']);
    expect(await tables()).toBe('audit');
  });

  it('is busy while the rows that a batch copies keep changing', async () => {
    afterDryRuns(Infinity, 'INSERT INTO sections VALUES (1)');
    await expect(client.batch([keep, dropPosts, dropSections])).rejects.toThrow('SQLITE_BUSY');
  });

  it.each([
    ['without a cascade', [dropSections, dropPosts], 'rows of notes'],
    ['with a harmless cascade', [dropPosts, dropSections], /FOREIGN KEY|rows of notes/],
  ])('keeps a child row that is written after a dry run %s', async (_, statements, error) => {
    afterDryRuns(1, notes('CASCADE').join(';'));
    await expect(client.batch(statements)).rejects.toThrow(error);
    expect((await manager.query('SELECT id FROM notes')).rows).toEqual([[7]]);
  });

  it('leaves no orphan that is written after the dry runs of a batch with a rename', async () => {
    await run(['CREATE TABLE a (n)']);
    afterDryRuns(1, notes('CASCADE').join(';'));
    await expect(client.batch([dropPosts, dropSections, 'ALTER TABLE a RENAME TO b'])).rejects.toThrow(
      /FOREIGN KEY|rows of notes/,
    );
    await run(['DROP TABLE notes']);
    await client.batch([dropPosts, dropSections, 'ALTER TABLE a RENAME TO b']);
    expect(await tables()).toBe('b');
  });

  it('refuses a batch whose foreign keys would follow a rename only while they are on', async () => {
    await run(['CREATE TABLE a (n INTEGER PRIMARY KEY)', 'CREATE TABLE child (n REFERENCES a)']);
    await expect(
      client.batch([dropPosts, dropSections, 'PRAGMA legacy_alter_table = ON', 'ALTER TABLE a RENAME TO b']),
    ).rejects.toThrow('was refused');
  });

  it('does not trust a dry run that has failed', async () => {
    await run([dropSections, 'CREATE TABLE once (n INTEGER PRIMARY KEY)', 'INSERT INTO once VALUES (1)']);
    afterDryRuns(1, 'DELETE FROM once');
    await expect(
      client.batch(['INSERT INTO once VALUES (1)', ...notes('CASCADE'), dropPosts]),
    ).rejects.toThrow('rows of notes');
  });

  it.each(['(a, b, n)', '(a, rowid, n)', '(a, b, n, PRIMARY KEY (a COLLATE NOCASE, b)) WITHOUT ROWID'])(
    'pages through %s by key, and skips a table that is only read',
    async (columns) => {
      await run([
        'CREATE TABLE source (n)',
        `CREATE TABLE counts ${columns}`,
        `INSERT INTO counts VALUES ${Array.from({ length: 1100 }, (_, n) => `('a', ${n}, ${n})`).join()}`,
        'CREATE TRIGGER counted AFTER DELETE ON sections BEGIN DELETE FROM counts WHERE n = 1024; END',
      ]);
      const ran = vi.spyOn(LocalTransaction.prototype, 'run');
      onTestFinished(() => ran.mockRestore());
      await expect(client.batch(['SELECT n FROM source', dropPosts, dropSections])).rejects.toThrow(
        'was refused',
      );
      const sent = ran.mock.calls.map(([step]) => (step.kind === 'sql' ? step.sql : ''));
      expect(sent.filter((sql) => /OFFSET|"source"/.test(sql))).toEqual([]);
    },
  );
});

it('does not take a literal, an alias or NEW for a reference to the renamed table', async () => {
  await run([
    "CREATE VIEW everything AS SELECT new.id, 'new' AS state FROM posts AS new",
    'CREATE TRIGGER t AFTER INSERT ON sections BEGIN SELECT NEW.post; END',
    off,
  ]);
  await client.batch(rebuild('new'));
  expect([await sections(), (await client.execute('SELECT * FROM everything')).rows.length]).toEqual([3, 2]);
});

it('accepts a harmless batch in doubt that has to run step by step', async () => {
  await turnedOff(1);
  await client.batch(['PRAGMA defer_foreign_keys = ON', dropPosts, dropSections]);
  expect(await tables()).toBe('');
});

it.each(Object.entries(ways))('drops a table that restricts itself after OFF by %s', async (_, send) => {
  await run([
    'CREATE TABLE tree (id INTEGER PRIMARY KEY, up REFERENCES Tree ON DELETE RESTRICT)',
    'INSERT INTO tree VALUES (1, NULL), (2, 1)',
  ]);
  await expect(send(['DROP TABLE tree'])).rejects.toThrow('FOREIGN KEY');
  await run([off]);
  await send(['DROP TABLE tree']);
  expect(await tables()).toBe('posts,sections');
});

describe.each([
  ['foreign key', 'CREATE TABLE likes (post REFERENCES "Scratch")'],
  ['view', 'CREATE VIEW headings AS SELECT heading FROM scratch'],
  ['trigger', 'CREATE TRIGGER t AFTER INSERT ON sections BEGIN DELETE FROM scratch; END'],
])('beside a view, a rename that a %s would not follow', (_, reference) => {
  it.each(
    Object.entries<(statements: string[]) => Promise<unknown>>({
      ...ways,
      'query()': (statements) => manager.query([off, ...statements].join(';')),
      'migrate()': (statements) => migrate(manager, [statements.join(';')]),
      'importSql()': (statements) => importSql(manager, statements.join(';'), { unfinished: 'restart' }),
      'libsqlClient()': (statements) => libsqlClient(manager).migrate(statements),
    }),
  )('fails as in SQLite, by %s', async (__, send) => {
    await run(['CREATE VIEW everything AS SELECT * FROM posts', off]);
    await expect(send([...copy('scratch'), reference, ...swap('scratch')])).rejects.toThrow(
      'error in view everything: no such table',
    );
    expect(await sections()).toBe(3);
  });
});

it('does not wait for a quorum to record the PRAGMA', async () => {
  const alone = await cluster.startNode('a', { voters: ['a', 'b', 'c'] });
  const { pragmas } = ClusterAccess.of(alone);
  await expect(pragmas.record(null, 'foreign_keys', { kind: 'set', stream: 'a' })).resolves.toBeUndefined();
});
