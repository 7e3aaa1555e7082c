package andyx_test

import (
	"fmt"
	"math/rand"
	"net"
	"os"
	"sync"
	"testing"
)

// Keeps the sockets that reserve ports open until the process ends.
var reservations sync.Map

// freeAddress reserves a loopback port by the same protocol as free_port() of the C++ tests.
func freeAddress(t testing.TB) string {
	t.Helper()
	// Below the ports that Linux gives to outgoing connections, so a port stays free while its server is down.
	first, last := 10_000, 31_999
	if text := os.Getenv("ANDYX_TEST_PORTS"); text != "" {
		if _, err := fmt.Sscanf(text, "%d-%d", &first, &last); err != nil || last < first {
			t.Fatalf("ANDYX_TEST_PORTS must be FIRST-LAST, not %q", text)
		}
	}
	for range 1_000 {
		port := first + rand.Intn(last-first+1)
		reservation, err := net.Listen("unix", fmt.Sprintf("@andyx-test-port-%d", port))
		if err != nil {
			continue
		}
		address := fmt.Sprintf("127.0.0.1:%d", port)
		if probe, err := net.Listen("tcp", address); err == nil {
			_ = probe.Close()
			reservations.Store(port, reservation)
			return address
		}
		_ = reservation.Close()
	}
	t.Fatalf("found no free port from %d to %d", first, last)
	return ""
}
