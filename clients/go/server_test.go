package andyx_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	flatbuffers "github.com/google/flatbuffers/go"

	andyx "github.com/andyx/andyx/clients/go"
	"github.com/andyx/andyx/clients/go/internal/protocol"
)

// The program that ANDYX_SERVER_BIN names; without it tests that need a server are left out.
func serverProgram(t testing.TB) string {
	program := os.Getenv("ANDYX_SERVER_BIN")
	if program == "" {
		t.Skip("ANDYX_SERVER_BIN names no server")
	}
	return program
}

type server struct {
	t         testing.TB
	address   string
	directory string
	flags     []string
	process   *exec.Cmd
	peer      string
	ended     chan struct{} // closed when the process has ended; nil once that has been checked
}

func newServer(t testing.TB, directory string, flags ...string) *server {
	return &server{t: t, address: freeAddress(t), peer: freeAddress(t), directory: directory, flags: flags}
}

// A server of the test's own, which ends with it.
func startServer(t testing.TB, flags ...string) *server {
	t.Helper()
	s := newServer(t, t.TempDir(), flags...)
	s.start()
	t.Cleanup(s.close)
	return s
}

func (s *server) start() {
	s.t.Helper()
	flags := append([]string{"--listen", s.address, "--peer-listen", s.peer, "--data-dir", s.directory + "/data", "--http-listen", "off", "--log-level", "error"}, s.flags...)
	s.process = exec.Command(serverProgram(s.t), flags...)
	s.process.Stderr = os.Stderr
	// A timeout or a panic skips the cleanups, so the kernel must end the server.
	s.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := s.process.StdoutPipe()
	if err != nil {
		s.t.Fatal(err)
	}
	if err := s.process.Start(); err != nil {
		s.t.Fatal(err)
	}
	ready, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		s.t.Fatalf("the server did not start: %q %v", ready, err)
	}
	s.ended = make(chan struct{})
	go func(process *exec.Cmd, ended chan struct{}) {
		_ = process.Wait()
		close(ended)
	}(s.process, s.ended)
}

func (s *server) stop() { s.end(syscall.SIGKILL) }

// close ends the server after a test. A sanitized server shuts down, which also checks it for leaks.
func (s *server) close() {
	if os.Getenv("ANDYX_SANITIZED") != "" {
		s.end(syscall.SIGTERM)
	} else {
		s.stop()
	}
}

// end sends SIGKILL or SIGTERM, and fails the test unless that is what ends the server.
func (s *server) end(signal syscall.Signal) {
	if s.ended == nil {
		return
	}
	process := s.process.Process
	if signal == syscall.SIGTERM {
		_ = process.Signal(syscall.SIGCONT) // A paused process does not handle SIGTERM.
	}
	wasRunning := process.Signal(signal) == nil
	defer time.AfterFunc(time.Minute, func() { _ = process.Kill() }).Stop()
	<-s.ended
	s.ended = nil
	state := s.process.ProcessState
	obeyed := state.Success()
	if signal == syscall.SIGKILL {
		obeyed = state.Sys().(syscall.WaitStatus).Signal() == signal
	}
	if !wasRunning || !obeyed {
		s.t.Errorf("the server on %s ended unexpectedly: %v", s.address, state)
	}
}

// One server for all tests that change nothing about it.
var shared struct {
	sync.Once
	*server
}

type noTest struct{ testing.TB }

func (noTest) Helper()                   {}
func (noTest) Fatal(all ...any)          { panic(fmt.Sprint(all...)) }
func (noTest) Errorf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }
func (noTest) Fatalf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }

func connect(t testing.TB, options andyx.ClientOptions) *andyx.Client {
	t.Helper()
	if len(options.Servers) == 0 {
		serverProgram(t)
		shared.Do(func() {
			directory, err := os.MkdirTemp("", "andyx-go-test-")
			if err != nil {
				panic(err)
			}
			shared.server = newServer(noTest{}, directory)
			shared.start()
		})
		options.Servers = []string{shared.address}
	}
	client, err := andyx.Connect(within(t, 20*time.Second), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestMain(m *testing.M) {
	code := m.Run()
	if shared.server != nil {
		shared.close()
		_ = os.RemoveAll(shared.directory)
	}
	// Every client was closed: none of its goroutines may be left.
	for until := time.Now().Add(5 * time.Second); code == 0; time.Sleep(5 * time.Millisecond) {
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		left := strings.Count(string(stacks), "github.com/andyx/andyx/clients/go.(")
		if left == 0 {
			break
		}
		if time.Now().After(until) {
			fmt.Fprintf(os.Stderr, "goroutines are left:\n%s\n", stacks)
			code = 1
		}
	}
	os.Exit(code)
}

func within(t testing.TB, span time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), span)
	t.Cleanup(cancel)
	return ctx
}

var topics = struct {
	sync.Mutex
	number int
}{}

// The first program of README.md, as it stands.
func TestTheFirstExampleShowsThatItWorks(t *testing.T) {
	_ = connect(t, andyx.ClientOptions{})
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, program, _ := strings.Cut(string(page), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	file := t.TempDir() + "/main.go"
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(program, "127.0.0.1:6540", shared.address)), 0o600); err != nil {
		t.Fatal(err)
	}
	for run := 0; run < 2; run++ { // again on the same server, too
		out, err := exec.CommandContext(within(t, time.Minute), "go", "run", file).Output()
		if err != nil || !strings.Contains(string(out), "one book") {
			t.Errorf("it prints %q, %v", out, err)
		}
	}
}

func newTopic(t testing.TB, client *andyx.Client, partitions uint32) string {
	t.Helper()
	topics.Lock()
	topics.number++
	name := fmt.Sprintf("topic-%d", topics.number)
	topics.Unlock()
	if _, err := client.Admin().CreateTopic(within(t, 20*time.Second), name, andyx.TopicSpec{Partitions: partitions}); err != nil {
		t.Fatal(err)
	}
	return name
}

// What a cutter does beside cutting.
type meddling struct {
	holds    protocol.Body // the first request of this kind, and what follows it, until released; 0: none
	drops    protocol.Body // requests of this kind, while isDropping is set; 0: none
	maxFrame uint32        // what the server's hello is made to say; 0: as it is
	damages  []byte        // of answers, wherever it comes
}

// cutter passes connections on to a server, and cuts each after some bytes.
type cutter struct {
	listener net.Listener
	to       string
	mutex    sync.Mutex
	after    func() int64 // bytes of answers; negative: never
	meddling
	released chan struct{}
	largest  atomic.Uint32 // request, where frames are looked at
	open     map[net.Conn]struct{}
	ended    sync.WaitGroup

	isDropping, hasDropped atomic.Bool
}

func newCutter(t testing.TB, to string, after func() int64) *cutter {
	return newMeddler(t, to, meddling{}, after)
}

func newMeddler(t testing.TB, to string, does meddling, after func() int64) *cutter {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &cutter{listener: listener, to: to, after: after, open: map[net.Conn]struct{}{}, meddling: does, released: make(chan struct{})}
	c.ended.Add(1)
	go c.accept()
	t.Cleanup(c.close)
	return c
}

func (c *cutter) address() string { return c.listener.Addr().String() }

func (c *cutter) accept() {
	defer c.ended.Done()
	for {
		client, err := c.listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", c.to)
		if err != nil {
			_ = client.Close()
			continue
		}
		c.mutex.Lock()
		c.open[client], c.open[server] = struct{}{}, struct{}{}
		limit := c.after()
		c.mutex.Unlock()
		c.ended.Add(2)
		go func() {
			defer c.ended.Done()
			c.passRequests(server, client)
			c.cut(client, server)
		}()
		go func() {
			defer c.ended.Done()
			if c.maxFrame != 0 {
				c.passHello(client, server)
			}
			if c.damages != nil {
				c.passDamaged(client, server)
			} else if limit < 0 {
				_, _ = io.Copy(client, server)
			} else {
				_, _ = io.CopyN(client, server, limit)
			}
			c.cut(client, server)
		}()
	}
}

func readFrame(from io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.LittleEndian.Uint32(frame))...)
	_, err := io.ReadFull(from, frame[4:])
	return frame, err
}

func (c *cutter) passDamaged(client, server net.Conn) {
	room := make([]byte, 64<<10)
	for {
		n, err := server.Read(room)
		if err != nil {
			return
		}
		if _, err := client.Write(bytes.ReplaceAll(room[:n], c.damages, make([]byte, len(c.damages)))); err != nil {
			return
		}
	}
}

func (c *cutter) passHello(client, server net.Conn) {
	frame, err := readFrame(server)
	if err != nil {
		return
	}
	var body flatbuffers.Table
	var hello protocol.HelloReply
	if protocol.GetRootAsFrame(frame[4:], 0).Body(&body) {
		hello.Init(body.Bytes, body.Pos)
		hello.MutateMaxFrameBytes(c.maxFrame)
	}
	_, _ = client.Write(frame)
}

func (c *cutter) passRequests(server, client net.Conn) {
	for c.holds != 0 || c.drops != 0 || c.maxFrame != 0 {
		frame, err := readFrame(client)
		if err != nil {
			return
		}
		c.largest.Store(max(c.largest.Load(), uint32(len(frame)-4)))
		kind := protocol.GetRootAsFrame(frame[4:], 0).BodyType()
		if kind == c.drops && c.isDropping.Load() {
			c.hasDropped.Store(true)
			continue
		}
		held := kind == c.holds
		if held {
			<-c.released
		}
		if _, err := server.Write(frame); err != nil {
			return
		}
		if held {
			break
		}
	}
	_, _ = io.Copy(server, client)
}

func (c *cutter) cut(connections ...net.Conn) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for _, one := range connections {
		_ = one.Close()
		delete(c.open, one)
	}
}

func (c *cutter) cutAll() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for one := range c.open {
		_ = one.Close()
	}
}

func (c *cutter) close() {
	_ = c.listener.Close()
	c.cutAll()
	c.ended.Wait()
}
