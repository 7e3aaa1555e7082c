package andyx_test

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

func TestProgramsOfReleasedVersionsWorkWithThisClient(t *testing.T) {
	programs := must(filepath.Glob("../../tests/released/*/client.go"))(t)
	if len(programs) == 0 {
		t.Skip("the module is not in a checkout")
	}
	server := startServer(t)
	for _, program := range programs {
		release, ctx := filepath.Base(filepath.Dir(program)), within(t, 5*time.Minute)
		built, topic := filepath.Join(t.TempDir(), "client"), "released-"+release
		for _, command := range [][]string{
			{"go", "build", "-o", built, program},
			{built, server.address, topic},
			{built, server.address, topic, "read"},
		} {
			if output, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %v\n%s", release, command, err, output)
			}
		}
	}
}
