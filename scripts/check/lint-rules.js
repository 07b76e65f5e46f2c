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
    'no-unicode-spaces': forbid({
      'CallExpression[callee.property.name=/^(trim|trimStart|trimEnd|normalize)$/]':
        'Use trimmed() of core/text: a byte of "à" is a space to Unicode.',
      'Literal[regex.pattern=/\\\\[sS]/]': 'Name the characters: a byte of "à" is a space to Unicode.',
    }),
  },
};
