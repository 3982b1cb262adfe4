import { Readable } from 'node:stream';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { type CsvImportOptions, importCsv, sqlite } from '../src/node.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let manager: ClusterNetworkManager;
beforeAll(async () => {
  manager = await cluster.startNode('n');
});
afterAll(() => cluster.stop());
beforeEach(async () => {
  await manager.query(`DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS fresh;
    CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, price REAL, born DATE, active BOOLEAN)`);
});

const rowsOf = async (table: string): Promise<unknown> =>
  (await manager.query(`SELECT * FROM ${table}`)).rows;
const header = 'id,name,price,born,active';
const rows = ['1,"O\'Neil, ""Zoë""",1234.5,1990-02-01,true', '2,007,,,FALSE'];
const plain = `${header}\n${rows.join('\n')}\n`;
const expected = [
  [1, 'O\'Neil, "Zoë"', 1234.5, '1990-02-01', 1],
  [2, '007', null, null, 0],
];
const separated = (delimiter: string): string => plain.replaceAll(/,(?! )/g, delimiter);

const variants: [name: string, csv: string, options?: CsvImportOptions][] = [
  ['plain CSV', plain],
  ['a byte order mark and CRLF', `\uFEFF${plain.replaceAll('\n', '\r\n')}`],
  ['CR, without a final line ending', plain.trim().replaceAll('\n', '\r')],
  ['tabs', separated('\t')],
  ['spaces after commas', separated(', ')],
  ["Excel's sep line", `sep=|\n${separated('|')}`],
  ['a decimal comma', separated(';').replace('1234.5', '1.234,5'), { decimal: ',' }],
  ['blank rows and trailing delimiters', `${header.toUpperCase()},\n${rows.join(',\n  \n')},\n,,,,,\n`],
  ['a text for NULL', plain.replace(',,,', ',\\N,\\N,'), { nullText: '\\N' }],
];

it.each(variants)('imports %s', async (...[, csv, options]) => {
  expect(await importCsv(manager, 't', Buffer.from(csv), options)).toMatchObject({ rows: 2 });
  expect(await rowsOf('t')).toEqual(expected);
});

it('creates a missing table with TEXT columns, and keeps the text as it is', async () => {
  await importCsv(manager, 'fresh', ',a b,c\n0,01,"x\r\ny "\n1,,""\n', { nullText: '' });
  expect(await manager.query('SELECT * FROM fresh')).toMatchObject({
    columns: ['column1', 'a b', 'c'],
    rows: [
      ['0', '01', 'x\r\ny '],
      ['1', null, ''],
    ],
  });
});

it('skips a title, and a surplus column only if it is lenient', async () => {
  const csv = `Prices,,,,,\n\n${plain.replaceAll('\n', ',extra\n')}`;
  await expect(importCsv(manager, 't', csv)).rejects.toThrow(/^Line 3 .*no column extra/);
  expect((await importCsv(manager, 't', csv, { lenient: true })).warnings).toEqual([
    expect.stringContaining('header is on line 3'),
    expect.stringContaining('no column extra'),
  ]);
  expect(await rowsOf('t')).toEqual(expected);
});

it.each([
  [/^Line 4 .*"1,5" in column price is not a number/, `${header}\n1,"a\nb",1,,\n2,c,"1,5",,`],
  [/^Line 2 .*column born is not a date/, plain.replace('1990-02-01', '01/02/1990')],
  [/^Line 3 .*2 fields, and the header has 5/, `${header}\n${rows[0]}\n2,cut`],
  [/^Line 3 .*6 fields/, `${plain.trim()},more`],
  [/^Line \d .*quote .* not closed/, `${plain}3,"open,,,\n`],
  [/^Line 1 .*no column nmae/, plain.replace('name', 'nmae')],
  [/^Line 1 .*twice/, 'id,ID\n1,2'],
  [/^Line 4 of the CSV file: .*UNIQUE/, `${plain}1,again,,,\n`],
  [/^Line 1 .*limit of 20000 columns/, `a${','.repeat(100_000)}`],
  [/^Line 2 .*joins 2 lines/, 'id\tname\n1\t"Open\n2\t12"\n'],
  [/^Line 2 .*joins 2 lines/, 'id\tname\n1\t"a\tb\nc"\n'],
  [/^Line 2 .*may have escapes/, 'id\tname\n1\ta\\nb\n'],
  [/^Line 4 .*looks like totals/, `${plain},Total,1234.5,,\n`],
  [/^Line 2 .*looks like units/, `${header}\n,EUR,,,\n`],
  [/is empty/, '\n'],
])('rejects a file with %s', async (message, csv) => {
  await expect(importCsv(manager, 't', csv)).rejects.toThrow(message);
  expect(await rowsOf('t')).toEqual([]);
});

it('resumes after a bad row is corrected, without loading a row twice', async () => {
  const csv = `n,text\n${Array.from({ length: 900 }, (_, n) => `${n},${'x'.repeat(600)}\n`).join('')}`;
  const count = async (): Promise<unknown> =>
    (await manager.query('SELECT count(*) FROM fresh')).rows[0]?.[0];
  await expect(importCsv(manager, 'fresh', Readable.from([`${csv}cut\n`]))).rejects.toThrow('Line 902');
  expect(await count()).toBeGreaterThan(0);
  expect(await importCsv(manager, 'fresh', `${csv}900,whole\n`)).toMatchObject({ rows: 901 });
  expect(await count()).toBe(901);
});

async function importValue(
  type: string,
  field: string,
  options?: CsvImportOptions,
): Promise<readonly string[] | undefined> {
  await manager.query(`CREATE TABLE IF NOT EXISTS fresh (id, v ${type})`);
  return (await importCsv(manager, 'fresh', `id;v\n1;${field}\n2;${field}\n`, options)).warnings;
}

it.each([
  ['BOOLEAN', 't', 'v', 1],
  ['BOOL', 'No', 'v', 0],
  ['TIMESTAMPTZ', '2024-01-31 10:00:00.5-08', 'datetime(v)', '2024-01-31 18:00:00'],
  ['TIMESTAMP', '2024-01-31 10:00:00 UTC', 'datetime(v)', '2024-01-31 10:00:00'],
  ['DATETIME', '2024-01-31T11:00:00+0130', 'datetime(v)', '2024-01-31 09:30:00'],
  ['DATETIME', '2024-02-29T11:00:00Z', 'v', '2024-02-29T11:00:00Z'],
  ['TIMESTAMP', '2024-01-31 10:00:00 -0600 CST', 'datetime(v)', '2024-01-31 16:00:00'],
  ['TIMESTAMP', '2024-01-31 10:00:00,123', 'v', '2024-01-31 10:00:00.123'],
  ['TEXT', ' a\0b ', 'v', ' a\0b '],
  ['STRING', ' a ', 'v', ' a '],
  ['DATE', ' 2024-01-31 ', 'v', '2024-01-31'],
  ['INTEGER', ' ', 'v', null],
  ['TIMETZ', '10:00:00+02', 'time(v)', '08:00:00'],
  ['MONEY', '-$1,234.50', 'v', -1234.5],
  ['MONEY', '$1234.50', 'v', 1234.5],
  ['BIGINT', '-9223372036854775808', 'v', -(2n ** 63n)],
  ['FLOAT8', '-Infinity', 'v', -Infinity],
  ['REAL', '0.1000000000000000055', 'v', 0.1],
  ['BLOB', '\\x00ff', 'quote(v)', "X'00FF'"],
  ['TEXT', "x'00'", 'v', "x'00'"],
  ['INTEGER[]', '{1,2}', 'v', '{1,2}'],
])('a %s column reads %s', async (type, field, expression, value) => {
  expect(await importValue(type, field)).toBeUndefined();
  expect((await manager.query(`SELECT DISTINCT ${expression} FROM fresh`)).rows).toEqual([[value]]);
});

it.each([
  ['REAL', '45.000', 'thousands separator', 45],
  ['DECIMAL(30,2)', '12345678901234567.89', 'loses digits', 12345678901234568n],
  ['REAL', '1e999', 'loses digits', Infinity],
  ['BOOLEAN', 'WAHR', 'not a boolean', 'WAHR'],
  ['DATE', '20240131', 'without separators', 20240131],
  ['DATE', '01022024', 'without separators', 1022024],
  ['TIME', '1:30 PM', 'not a time', '1:30 PM'],
  ['TIME', '10.30', 'becomes the number 10.3', 10.3],
  ['STRING', '007', 'becomes the number 7', 7],
  ['ANY', '007', 'becomes the number 7', 7],
  ['BYTEA', '0012', 'becomes the number 12', 12],
  ['TEXT', '\\N', 'may mean NULL', '\\N'],
  ['TIMESTAMP', '2024-01-31 10:00 PM', 'not a date', '2024-01-31 10:00 PM'],
  ['SMALLDATETIME', 'Jan 31 2024 10:00AM', 'not a date', 'Jan 31 2024 10:00AM'],
  ['MONEY', '12,50 €', 'not a number', '12,50 €'],
])('a %s column refuses %s, and a lenient import warns once', async (type, field, cause, value) => {
  await expect(importValue(type, field)).rejects.toMatchObject({
    code: 'SQL_ARGUMENT_INVALID',
    message: expect.stringMatching(`^Line 2 of the CSV file: ".+" in column v .*${cause}`) as string,
    advice: expect.stringContaining('--lenient') as string,
  });
  expect(await rowsOf('fresh')).toEqual([]);
  expect(await importValue(type, field, { lenient: true })).toEqual([expect.stringContaining(cause)]);
  expect((await manager.query('SELECT DISTINCT v FROM fresh')).rows).toEqual([[value]]);
});

it.each([
  [',', 45_000],
  ['.', 45],
] as const)('the decimal separator %s decides what 45.000 means', async (decimal, value) => {
  expect(await importValue('INTEGER', '45.000', { decimal })).toBeUndefined();
  expect((await manager.query('SELECT DISTINCT v FROM fresh')).rows).toEqual([[value]]);
});

it.each(['0000-00-00 00:00:00', '1990-05-00'])(
  "stores MySQL's date %s unchanged, and warns",
  async (field) => {
    expect(await importValue('DATETIME', field)).toEqual([expect.stringContaining(field)]);
    expect((await manager.query('SELECT v FROM fresh')).rows).toEqual([[field], [field]]);
  },
);

it.each<[string, CsvImportOptions]>([
  ['a,b;c\nx,y;z\n', {}],
  ['a,b\nx,y\n', { expectedDelimiter: '\t' }],
])('refuses to guess the delimiter of %j', async (csv, options) => {
  await expect(importCsv(manager, 'fresh', csv, options)).rejects.toThrow('the delimiter may be');
  expect(await importCsv(manager, 'fresh', csv, { ...options, delimiter: ',' })).toMatchObject({ rows: 1 });
});

it.each([
  ['MONEY', '1,5', 'not a number'],
  ['BIGINT', '12345678901234567890', '64-bit integer'],
  ['DATE', '2023-02-29', 'not a date'],
  ['TIMESTAMP', '2024-01-31 10:00:00 CST', 'not a date'],
])('a %s column rejects %s', async (type, field, cause) => {
  await expect(importValue(type, field)).rejects.toThrow(cause);
});

const layouts: [name: string, csv: string, table: string, options?: CsvImportOptions][] = [
  ['tabs between text with commas', 'a, b\tc\nx, y\tz\n', 'a, b|c / x, y|z'],
  ['a TSV file with one column', 'a\nx,y\nv,w\n', 'a / x,y / v,w', { expectedDelimiter: '\t' }],
  ['spaces around text', 'a,b\r\n x ,\t\r\n" y ", z\r\n', 'a|b /  x |\t /  y | z'],
  ['spaces that are not ASCII', 'a,b\n\u3000x,\u00A0y\u00A0\n', 'a|b / \u3000x|\u00A0y\u00A0'],
  ['spaces beside a delimiter that is not ASCII', 'a§b\nx § y\n', 'a|b / x | y', { delimiter: '§' }],
  ['spaces around quotes', 'a,b\nx, "y, z"\n "u" ,v \n', 'a|b / x|y, z / u|v '],
  [
    'an export with rows like units and totals',
    'a,b\n"",kg\nTotal,1\n',
    'a|b / |kg / Total|1',
    { nullText: '' },
  ],
  ['a padded header', 'a, b\n x , " y "\n', 'a|b / x| y '],
  ['a space at the end of each line', 'a,b \nx ,y \n', 'a|b / x |y'],
  ['spaces where NULL is empty', 'a,b\n, \n x,\n', 'a|b / null|  /  x|null', { nullText: '' }],
  ['quotes as characters', 'a\tb\n1\t"x\n2\ty"\n', 'a|b / 1|"x / 2|y"', { quote: 'none' }],
  ['quotes around rows', 'a\tb\n1\t"x\n2\ty"\n', 'a|b / 1|x\n2\ty', { quote: 'double' }],
  ['a line break in quoted TSV', 'a\tb\n1\t"x\ny"\n', 'a|b / 1|x\ny'],
  ['an apostrophe in each row', "a\tb\n1\t'x\n2\ty'\n", "a|b / 1|'x / 2|y'"],
  ['a title with a date', 'Report,2024-01-31\na,b,c\nx,y,z\n', 'a|b|c / x|y|z'],
  ['a padded title with a date', 'Report,2024-01-31,\na,b,c\nx,y,z\n', 'a|b|c / x|y|z'],
  ['a padded title with a year', 'Staff;2024;\r\n;;\r\na;b;c\r\nx;y;z\r\n', 'a|b|c / x|y|z'],
  ['a padded title above numbers', 'Report,draft,\na,b,c\nx,y,1\n', 'a|b|c / x|y|1'],
  ['a padded title above quarters', 'Report,draft,\na,Q1,Q2\nx,1,2\n', 'a|Q1|Q2 / x|1|2'],
  ['a padded title above padded rows', 'Report,2024-01-31,,\na,b,c,\nx,y,1,\n', 'a|b|c / x|y|1'],
  [
    'two padded titles',
    'Period,2024-01-01,2024-01-31,\nAccount,17,,\na,b,c,d\nx,y,z,1\n',
    'a|b|c|d / x|y|z|1',
  ],
  ['a padded header with a gap', 'a,,2024,\nx,y,z,\nu,v,1,\n', 'a|column2|2024 / x|y|z / u|v|1'],
  ['a header with a gap and a date', 'a,,2024-01-31\nx,y,z\nu,v,w\n', 'a|column2|2024-01-31 / x|y|z / u|v|w'],
  ['a header with a gap above a number', 'a,,c\nx,y,N1\nu,v,3000\n', 'a|column2|c / x|y|N1 / u|v|3000'],
  ['a header with a gap', 'a,,c\nx,y,z\nu,v,w\n', 'a|column2|c / x|y|z / u|v|w'],
  ['a header with a gap and a year', 'a,,2024\nx,y,z\nu,v,w\n', 'a|column2|2024 / x|y|z / u|v|w'],
  ['a header with a gap above a missing number', 'a,,c\nx,y,n/a\nu,v,1\n', 'a|column2|c / x|y|n/a / u|v|1'],
  ['a tab at the end of each line', 'a,b,c\t\nx,y,z\t\n', 'a|b|c / x|y|z'],
  ['a TSV name that ends with a comma', 'a,\tb\nx\ty\n', 'a,|b / x|y'],
  ['a name and a row that look like NULL', 'a,NA\nNA,NA\n', 'a|NA / null|null', { nullText: 'NA' }],
  ['one column with empty values', 'a\n\n""\nx\n', 'a / null /  / x', { nullText: '' }],
];

it.each(layouts)('finds the columns and rows of %s', async (...[, csv, table, options]) => {
  await importCsv(manager, 'fresh', csv, options);
  const result = await manager.query('SELECT * FROM fresh');
  expect([result.columns, ...result.rows].map((row) => row.map(String).join('|')).join(' / ')).toBe(table);
});

it.each([
  'a,b,\nx,y,N1\nu,v,3000\n',
  'a,b,\nx,n/a,z\nu,1,w\n',
  'a,2024,\nx,good,left early\nu,fair,\nv,poor,\n',
  'a,zip,\nx,pending,call first\nu,3000,\n',
  'a,2024,\nx,yes,z\nu,no,w\n',
  'a,2024,\nx,paid,z\nu,paid,w\n',
  'a,2024,\nx,$3,z\nu,$4,w\n',
])('refuses values under the unnamed last column of %j, instead of losing a row', async (csv) => {
  await expect(importCsv(manager, 'fresh', csv)).rejects.toThrow(/^Line 2 .*3 fields, and the header has 2/);
});

it('skips a title as wide as the header if the table has the columns', async () => {
  await manager.query('CREATE TABLE fresh (a, b, c)');
  await importCsv(manager, 'fresh', 'Report,,2024-01-31\na,b,c\nx,y,z\n');
  expect((await manager.query('SELECT * FROM fresh')).rows).toEqual([['x', 'y', 'z']]);
});

it('picks the columns of a table from a very wide file, and creates no table from it', async () => {
  const surplus = Array.from({ length: 16_000 }, (_, at) => `,c${at}`).join('');
  const csv = plain.replaceAll('\n', `${surplus}\n`);
  expect((await importCsv(manager, 't', csv, { lenient: true })).warnings).toEqual([
    expect.stringContaining('15980 more'),
  ]);
  expect(await rowsOf('t')).toEqual(expected);
  await expect(importCsv(manager, 'fresh', csv)).rejects.toThrow('limit of a table is 2000');
});
