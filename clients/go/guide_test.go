package andyx_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

const guideProgram = `package main
import ("bytes"; "context"; "errors"; "fmt"; "os"; "os/signal"; "syscall"; andyx "github.com/andyx/andyx/clients/go")
func check(err error) { if err != nil { panic(err) } }
func main() {
	ctx := context.Background()
	client, err := andyx.Connect(ctx, andyx.ClientOptions{Servers: os.Args[1:]})
	check(err)
`

// Every example must compile, and one that is followed by its output must print that.
func TestTheExamplesOfTheGuidePrintWhatItShows(t *testing.T) {
	_ = connect(t, andyx.ClientOptions{})
	page, err := os.ReadFile("../../docs/clients/go.md")
	if err != nil {
		t.Fatal(err)
	}
	var calls, functions, shown string
	example := regexp.MustCompile("```go\n(func (\\w+)[^`]*)```\n(?:```text\n([^`]*)```)?")
	for _, found := range example.FindAllStringSubmatch(string(page), -1) {
		functions += found[1]
		if found[3] != "" {
			calls += "check(" + found[2] + "(ctx, client))\n"
			shown += found[3]
		}
	}
	file := t.TempDir() + "/main.go"
	if err := os.WriteFile(file, []byte(guideProgram+calls+"}\n"+functions), 0o600); err != nil {
		t.Fatal(err)
	}
	var problems strings.Builder
	command := exec.CommandContext(within(t, time.Minute), "go", "run", file, shared.address)
	command.Stderr = &problems
	if out, err := command.Output(); err != nil || shown == "" || string(out) != shown {
		t.Errorf("they print %q instead of %q: %v\n%s", out, shown, err, problems.String())
	}
}
