// The project's own lint rules. .oxlintrc.jsonc says to which files they apply.

/** A rule that reports every node that matches a selector, with the message of that selector. */
function forbid(messages) {
  return {
    create: (context) =>
      Object.fromEntries(
        Object.entries(messages).map(([selector, message]) => [
          selector,
          (node) => context.report({ node, message }),
        ]),
      ),
  };
}

const HOST = /(host|hostname|address|ip|domain)\b[^.]*$/i;
const PORT = /port(s?\b|_)/i;

/** Reports a colon after a host or before a port, in a template, a sum of strings or a `join`. */
const noJoinedAddress = {
  create(context) {
    const textOf = (node) => (node === undefined ? '' : context.sourceCode.getText(node));
    const message = 'Use joinHostPort() of core/host-port, which puts an IPv6 address in brackets.';
    const report = (node) => context.report({ node, message });
    return {
      TemplateLiteral(node) {
        const joins = node.expressions.some((left, index) => {
          const between = node.quasis[index + 1].value.raw;
          const right = node.expressions[index + 1];
          const isHost = HOST.test(textOf(left)) || node.quasis[index].value.raw.endsWith('://');
          if (/^\]?:\d/.test(between)) return isHost;
          if (right === undefined || !/^\]?:$/.test(between)) return false;
          const isLogin = node.quasis[index + 2].value.raw.startsWith('@');
          return !isLogin && (isHost || PORT.test(textOf(right)));
        });
        if (joins) report(node);
      },
      "BinaryExpression[operator='+'][left.right.value=/^\\]?:$/]"(node) {
        if (PORT.test(textOf(node.right))) report(node);
      },
      "CallExpression[callee.property.name='join'][arguments.0.value=':']"(node) {
        if (PORT.test(textOf(node.callee.object))) report(node);
      },
    };
  },
};

/** A name that ends in the unit of a time, or a call of `Math`, `Date.UTC` or `getTime`. */
const MILLISECONDS = /(^ms|Ms|MsOf|_MS|^getTime|^UTC)$/;

/** The rule has no types, so it tells a number by its form and its name. */
const NUMERIC_FORMS = {
  Literal: ({ value }) => typeof value === 'number',
  Identifier: ({ name }) => MILLISECONDS.test(name),
  MemberExpression: ({ object, property }) => object.name === 'Math' || isMilliseconds(property),
  CallExpression: ({ callee }) => isMilliseconds(callee),
  ChainExpression: ({ expression }) => isMilliseconds(expression),
  BinaryExpression: ({ operator, left }) => operator !== '+' || isMilliseconds(left),
  LogicalExpression: ({ left, right }) => isMilliseconds(left) && isMilliseconds(right),
  ConditionalExpression: ({ consequent, alternate }) =>
    isMilliseconds(consequent) && isMilliseconds(alternate),
  // The fields of a date.
  SpreadElement: () => true,
};

function isMilliseconds(node) {
  return NUMERIC_FORMS[node.type]?.(node) ?? false;
}

const noGuessedTime = {
  create(context) {
    const message = 'Parse a time with core/time-text, and give a number a name that ends in Ms.';
    return {
      "MemberExpression[object.name='Date'][property.name='parse']": (node) =>
        context.report({ node, message }),
      "NewExpression[callee.name='Date'][arguments.length=1]"(node) {
        if (!isMilliseconds(node.arguments[0])) context.report({ node, message });
      },
    };
  },
};

export default {
  meta: { name: 'predastore' },
  rules: {
    'no-current-date': forbid({
      "NewExpression[callee.name='Date'][arguments.length=0]": 'Use the Clock from platform/.',
    }),
    'no-direct-exit': forbid({
      "MemberExpression[object.name='process'][property.name=/^(exit|reallyExit|abort)$/]":
        'Use exitProcess() of platform/exit, which delivers the output first.',
      "ImportDeclaration[source.value=/^(node:)?process$/] > ImportSpecifier[imported.name='exit']":
        'Use exitProcess() of platform/exit, which delivers the output first.',
      "CallExpression[callee.property.name='kill'][arguments.0.object.name='process'][arguments.0.property.name='pid']":
        'Use exitBySignal() of platform/exit, which delivers the output first.',
    }),
    'no-guessed-time': noGuessedTime,
    'no-joined-address': noJoinedAddress,
    'no-unicode-spaces': forbid({
      'CallExpression[callee.property.name=/^(trim|trimStart|trimEnd|normalize)$/]':
        'Use trimmed() of core/text: a byte of "à" is a space to Unicode.',
      'Literal[regex.pattern=/\\\\[sS]/]': 'Name the characters: a byte of "à" is a space to Unicode.',
    }),
  },
};
