package andyx_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	andyx "github.com/andyx/andyx/clients/go"
	"github.com/andyx/andyx/clients/go/internal/protocol"
)

func TestAServerBeforeTheOldestReleaseIsRejectedWithoutRetries(t *testing.T) {
	var hellos atomic.Int32
	port := startProxy(t, func(frame []byte, _, to io.Writer) bool {
		if kind, body := bodyOf(frame); kind == protocol.BodyHelloReply {
			var hello protocol.HelloReply
			hello.Init(body.Bytes, body.Pos)
			copy(hello.ServerVersion(), "0.6.0")
			hellos.Add(1)
		}
		_, _ = to.Write(frame)
		return true
	})
	_, err := andyx.Connect(within(t, patience), andyx.ClientOptions{Servers: []string{fmt.Sprint("127.0.0.1:", port)}})
	var rejected *andyx.Error
	if !errors.As(err, &rejected) || rejected.Code != andyx.ErrUnsupportedVersion || !strings.Contains(rejected.Remedy, "Upgrade the server") {
		t.Errorf("Connect returned %v", err)
	}
	if hellos.Load() != 1 {
		t.Errorf("the client sent %d handshakes", hellos.Load())
	}
}
