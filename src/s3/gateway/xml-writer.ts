// Writes XML straight into bytes.
//
// A page of a listing has some 20,000 tags and texts. Joining them as strings and encoding the result costs
// several times as much as copying each of them once.

import { escapeXml } from './xml.ts';

const INITIAL_BYTES = 2048;
const QUOTE = 0x22;
const ESCAPED_QUOTE = Buffer.from('&quot;');
/** 1 for the ASCII characters that `escapeXml` leaves as they are. */
const IS_PLAIN = Uint8Array.from({ length: 0x80 }, (_, code) =>
  Number(escapeXml(String.fromCharCode(code)).length === 1),
);

export interface Tags {
  readonly open: Uint8Array;
  readonly close: Uint8Array;
}

export function tagsOf(name: string): Tags {
  const encoder = new TextEncoder();
  return { open: encoder.encode(`<${name}>`), close: encoder.encode(`</${name}>`) };
}

export class XmlWriter {
  #bytes = Buffer.allocUnsafe(INITIAL_BYTES);
  #length = 0;

  get written(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Appends a tag, or other short XML. */
  markup(markup: Uint8Array): void {
    const bytes = this.#reserve(markup.length);
    const start = this.#length;
    // A loop is faster than `set` for so few bytes.
    for (let at = 0; at < markup.length; at += 1) bytes[start + at] = markup[at] ?? 0;
    this.#length = start + markup.length;
  }

  /** Appends the same bytes as `escapeXml` and UTF-8 would. */
  text(text: string): void {
    const bytes = this.#reserve(text.length * ESCAPED_QUOTE.length);
    let length = this.#length;
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (code < IS_PLAIN.length && IS_PLAIN[code] === 1) {
        bytes[length] = code;
        length += 1;
      } else if (code === QUOTE) {
        // Every ETag contains two quotes.
        bytes.set(ESCAPED_QUOTE, length);
        length += ESCAPED_QUOTE.length;
      } else {
        this.#length = length;
        this.rendered(escapeXml(text.slice(at)));
        return;
      }
    }
    this.#length = length;
  }

  /** Appends XML that is escaped already. */
  rendered(xml: string): void {
    const bytes = this.#reserve(Buffer.byteLength(xml));
    this.#length += bytes.write(xml, this.#length);
  }

  #reserve(moreBytes: number): Buffer {
    if (this.#length + moreBytes <= this.#bytes.length) return this.#bytes;
    const larger = Buffer.allocUnsafe(2 * (this.#length + moreBytes));
    larger.set(this.written);
    this.#bytes = larger;
    return larger;
  }
}
