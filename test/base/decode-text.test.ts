import { describe, expect, it } from "vitest";
import { decodeLeniently, decodeText, TextError } from "../../src/base/index.ts";

const text = "NAME=Zoë 一 Ā 🐝\r\n\tB=2";
const utf16le = Buffer.from(text, "utf16le");
const utf16be = Buffer.from(utf16le).swap16();

describe("text is read in the encoding it was saved in", () => {
  it.each([
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a BOM", Buffer.from(`\uFEFF${text}`)],
    ["UTF-16LE with a BOM", Buffer.concat([Buffer.of(0xff, 0xfe), utf16le])],
    ["UTF-16BE with a BOM", Buffer.concat([Buffer.of(0xfe, 0xff), utf16be])],
  ])("%s", (_, bytes) => {
    expect(decodeText(bytes)).toBe(text);
    expect(decodeLeniently(bytes)).toBe(text);
  });

  it.each([[""], ["a"], ["ab"], ["\n"]])("%j is short", (short) => {
    expect(decodeText(Buffer.from(short))).toBe(short);
    expect(decodeText(Buffer.concat([Buffer.of(0xff, 0xfe), Buffer.from(short, "utf16le")]))).toBe(short);
  });
});

describe("invalid text is refused with its line number, and without its content", () => {
  const invalid = "is not valid UTF-8: save the file as UTF-8";
  const binary = "has a NUL character: if the file is text, save it as UTF-8";

  it.each([
    ["an old code page", Buffer.from("A=1\nB=é\nC=ü", "latin1"), `line 2 ${invalid}`],
    ["a character that an editor has replaced", Buffer.from("A=1\rB=\uFFFD"), `line 2 ${invalid}`],
    [
      "half a character",
      Buffer.concat([Buffer.from("\uFEFFA=1\nB=Ċ\nC=2", "utf16le"), Buffer.of(0x41)]),
      `line 3 ${invalid}`,
    ],
    ["half a pair", Buffer.from("\uFEFFA=1\nB=\ud800\nC=2", "utf16le").swap16(), `line 2 ${invalid}`],
    ["binary", Buffer.from("A=1\n\x01\0\0"), `line 2 ${binary}`],
    ["UTF-16LE without a BOM", utf16le, `line 1 ${binary}`],
    ["UTF-16BE without a BOM", utf16be, `line 1 ${binary}`],
    ["UTF-32", Buffer.of(0xff, 0xfe, 0, 0, 0x41, 0, 0, 0), `line 1 ${binary}`],
  ])("%s", (_, bytes, message) => {
    expect(() => decodeText(bytes)).toThrow(new TextError(message));
  });
});

it.each([
  ["A=1\rB=2\r", "A=1\nB=2\n"],
  ["A=1\r2\r\nB=2", "A=1\r2\r\nB=2"],
])("a carriage return alone ends the lines of %j only if nothing else does", (saved, read) => {
  expect(decodeText(Buffer.from(saved))).toBe(read);
});

it("a comment of a PEM file may be in an old code page", () => {
  const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  expect(decodeLeniently(Buffer.from(`friendlyName: Schlüssel\n${pem}`, "latin1"))).toContain(`\n${pem}`);
  expect(() => decodeLeniently(Buffer.of(0x30, 0x82, 0, 0))).toThrow(TextError);
});
