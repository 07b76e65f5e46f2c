// Objects whose script shows the console's address if a browser runs it.

const TAKE_ADDRESS = "history.replaceState(null, '', '/-/console')";
export const XHTML = `<html xmlns="http://www.w3.org/1999/xhtml"><body>stored<script>${TAKE_ADDRESS}</script></body></html>`;
/** Types and bodies that run a script in a browser unless they are sandboxed. */
export const ACTIVE_OBJECTS = [
  ['text/html', XHTML],
  ['application/xml', XHTML],
  ['image/png;a=b, text/html', XHTML],
  ['unknown/unknown', XHTML],
  ['image/svg+xml', `<svg xmlns="http://www.w3.org/2000/svg"><script>${TAKE_ADDRESS}</script></svg>`],
  [
    'text/xml',
    `<?xml-stylesheet type="text/xsl" href=""?><xsl:stylesheet version="1.0"
     xmlns:xsl="http://www.w3.org/1999/XSL/Transform"><xsl:template match="/">${XHTML}</xsl:template></xsl:stylesheet>`,
  ],
];
