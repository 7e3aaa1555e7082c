// The rules of `tools/support/lint console`.
import js from "@eslint/js";
import reactHooks from "eslint-plugin-react-hooks";
import typescript from "typescript-eslint";

export default typescript.config({
  files: ["**/*.ts", "**/*.tsx"],
  extends: [js.configs.recommended, typescript.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true } },
  plugins: { "react-hooks": reactHooks },
  rules: {
    "react-hooks/rules-of-hooks": "error",
    "react-hooks/exhaustive-deps": "error",
    "@typescript-eslint/no-non-null-assertion": "error",
    eqeqeq: "error",
    "no-restricted-syntax": [
      "error",
      {
        selector:
          "JSXAttribute[name.name='dangerouslySetInnerHTML'], Identifier[name=/^(inner|outer|insertAdjacent)HTML$/]",
        message: "Messages and names come from users, so they must never be parsed as HTML.",
      },
      { selector: "JSXAttribute[name.name='style']", message: "Use a class in a stylesheet." },
    ],
  },
});
