/** Scripts that 0.3 divided into other parts than later releases do. */
const rows = (table: string, end: string, from = 0): string =>
  Array.from(
    { length: 300 },
    (_, n) => `INSERT INTO ${table} VALUES (${from + n}, 'a${end}${'b'.repeat(1000)}');${end}`,
  ).join('');
const script = (table: string, between: string, end = '\n'): string =>
  `CREATE TABLE IF NOT EXISTS ${table} (n, text);${end}${rows(table, end)}${between}${rows(table, end, 300)}`;

export const legacyScripts = {
  header: `-- A comment\n${script('header', '')}`,
  windows: script('windows', '', '\r\n'),
  // Its first part is the same in all releases.
  middle: script('middle', '-- A comment\n'),
  words: `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','words','words',0,'CREATE VIRTUAL TABLE words USING fts5(text)');
    CREATE TABLE IF NOT EXISTS 'words_content'(id INTEGER PRIMARY KEY, c0); INSERT INTO words_config VALUES('rank','bm25(2.0)');
    ${rows('words_content', '\n')}${rows('words_content', '\n', 300)}`,
};
