// Copies text to the clipboard.

// Browsers provide navigator.clipboard only over HTTPS and on localhost. This method also works over
// plain HTTP. It sets the text in the event, because a text area would change its line ends.
function copyByCommand(text: string): boolean {
  const focused = document.activeElement;
  const selection = document.createElement("textarea");
  selection.className = "copy-source";
  selection.value = " ";
  selection.readOnly = true;
  selection.addEventListener("copy", (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  });
  document.body.append(selection);
  selection.select();
  const copied = document.execCommand("copy");
  selection.remove();
  if (focused instanceof HTMLElement) focused.focus();
  return copied;
}

// Returns whether the browser allowed the copy. Call it while handling a click.
export async function copyText(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    return copyByCommand(text);
  }
}
