import { describe, expect, test } from 'vitest';
import { countHeaderRows } from '../src/header-rows.ts';

const titleRowsOf = (text: string, isTable: boolean): number =>
  countHeaderRows(text.split(/\r?\n/), isTable);

describe('header rows', () => {
  test.each([
    ['item,note\n17,two boxes\n18,one\n', 1],
    ['"Item","Price"\r\n"17","5,00 EUR"\r\n', 1],
    ['Datum;Betrag\n2026-01-02;5,00\n', 1],
    ['at\tcount\n2026-01-02T10:00:00Z\t5\n', 1],
    ['Orders of May\n\nitem,note\n17,a\n', 3],
  ])('are detected in %j, regardless of the file name', (text, count) => {
    expect(titleRowsOf(text, false)).toBe(count);
    expect(titleRowsOf(text, true)).toBe(count);
  });

  test.each([
    ['pay 5 to alice\npay 6 to bob\n'],
    ['17,a\n18,b\n'],
    ['alice,5\nbob,6\n'],
    ['hello, world\nhello, you\n'],
    ['transfer,alice\ntransfer,5\ntransfer,bob\n'],
    [''],
  ])('are not detected in %j', (text) => {
    expect(titleRowsOf(text, false)).toBe(0);
  });

  test('are assumed in a table without numbers only if the file name indicates a table', () => {
    expect(titleRowsOf('name,city\nalice,Paris\n', false)).toBe(0);
    expect(titleRowsOf('name,city\nalice,Paris\n', true)).toBe(1);
    expect(titleRowsOf('amount\n5\n6\n', true)).toBe(1);
    expect(titleRowsOf('alice,5\nbob,6\n', true)).toBe(0);
    expect(titleRowsOf('', true)).toBe(0);
  });
});

/** Model-labelled: the header rows that a person would identify. */
describe('header rows in spreadsheets from several countries', () => {
  test.each([
    ['US', 'customer,amount,date\nWeber,"$1,300.00",12/23/2026\nKaya,$7.25,1/5/2026\n', 1],
    ['Germany', 'Kunde;Betrag;Notiz\nWeber;12,50;zwei Kisten\nNowak;1.300,00 €;\n', 1],
    [
      'France',
      'Client;Montant;Le\nDurand;1\u202f300,00 €;23/12/2026\nPetit;7,25 €;05/01/2026\n',
      1,
    ],
    ['Poland', 'Klient;Kwota;Data\nNowak;1 300,00 zł;23.12.2026\nLis;7,25 zł;05.01.2026\n', 1],
    ['Brazil', 'Cliente;Valor\nSilva;R$ 1.300,00\nSouza;R$ 7,25\n', 1],
    ['the separator for Excel', 'sep=;\nKunde;Betrag\nWeber;12,50\n', 2],
    ['the type that Export-Csv writes', '#TYPE Order\n"Kunde","Betrag"\n"Weber","12.50"\n', 2],
    ['a report with a date above', 'Stand;23.12.2026;\n;;\nKunde;Betrag;Notiz\nWeber;12,50;x\n', 3],
    [
      'group headings above the header',
      'Details,Values,\ncustomer,amount,note\nWeber,12.50,two\nKaya,7.25,\n',
      2,
    ],
    ['units below the header', 'customer,amount,note\n,$,\nWeber,12.50,two\nKaya,7.25,\n', 2],
    ['units and dashes', 'no,customer,amount\n-,,$\n1,Weber,12.50\n2,Kaya,7.25\n', 2],
    ['dashes below the header', 'no,amount\n--,------\n1,12.50\n2,7.25\n', 2],
    ['years as column names', 'Customer,2025,2026\nWeber,12.50,13\nKaya,7.25,8\n', 1],
    ['an empty cell in the first record', 'name,note\nalice,\nbob,5\n', 1],
    ['an unknown value in the first record', 'name,phone\nalice,unknown\nbob,555\n', 1],
  ])('%s', (_, text, count) => {
    expect(titleRowsOf(text, true)).toBe(count);
  });

  test('a record that lacks a number is not mistaken for a header row', () => {
    expect(titleRowsOf('alice,5\nbob,unknown\ncarol,7\ndave,8\n', true)).toBe(0);
  });
});
