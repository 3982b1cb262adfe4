import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { type CsvImportOptions, importCsv, sqlite } from '../src/node.ts';

const directory = mkdtempSync(join(tmpdir(), 'sql-csv-'));
let manager: ClusterNetworkManager;
beforeAll(async () => {
  manager = await ClusterNetworkManager.create({
    database: sqlite({ dir: directory }),
    logger: silentLogger,
  });
  await manager.start();
});
afterAll(async () => {
  await manager.stop();
  rmSync(directory, { recursive: true });
});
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

it('warns about a title and a surplus column, which it skips', async () => {
  const csv = `Prices,,,,,\n\n${plain.replaceAll('\n', ',extra\n')}`;
  expect((await importCsv(manager, 't', csv)).warnings).toEqual([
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
  [/is empty/, '\n'],
])('rejects a file with %s', async (message, csv) => {
  await expect(importCsv(manager, 't', csv)).rejects.toThrow(message);
  expect(await rowsOf('t')).toEqual([]);
});

it('resumes after a bad row is corrected, without loading a row twice', async () => {
  const csv = `n,text\n${Array.from({ length: 900 }, (_, n) => `${n},${'x'.repeat(600)}\n`).join('')}`;
  const count = async (): Promise<unknown> =>
    (await manager.query('SELECT count(*) FROM fresh')).rows[0]?.[0];
  await expect(importCsv(manager, 'fresh', `${csv}cut\n`)).rejects.toThrow('Line 902');
  expect(await count()).toBeGreaterThan(0);
  expect(await importCsv(manager, 'fresh', `${csv}900,whole\n`)).toMatchObject({ rows: 901 });
  expect(await count()).toBe(901);
});
