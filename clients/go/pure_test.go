package andyx

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

func TestBlockedCodesMatchTheServersTable(t *testing.T) {
	header, err := os.ReadFile("../../protocol/base/blocked_reason.h")
	if err != nil {
		t.Skip("the server's source is not available: ", err)
	}
	rows := regexp.MustCompile(`\{"([^"]*)",\s*"(\w+)",`).FindAllStringSubmatch(string(header), -1)
	if len(rows) != len(blockedCodes) {
		t.Errorf("the server has %d codes, the client has %d", len(rows), len(blockedCodes))
	}
	for _, row := range rows {
		if got := blockedCode(row[1]); got != row[2] {
			t.Errorf("%q has the code %q, want %q", row[1], got, row[2])
		}
	}
}

// What was not sent when its caller left is not sent later, either.
func TestRequestsEndWithTheContextOfTheirCaller(t *testing.T) {
	c, failed := newCore(ClientOptions{}) // and never connects
	if failed != nil {
		t.Fatal(failed)
	}
	client := &Client{core: c}
	defer client.Close()
	for name, ask := range map[string]func(context.Context) error{
		"CreateTopic": func(ctx context.Context) error {
			_, err := client.Admin().CreateTopic(ctx, "t", TopicSpec{})
			return err
		},
		"Read": func(ctx context.Context) error {
			_, err := client.Admin().Read(ctx, "t", 0, 0, 0, 0)
			return err
		},
		"Producer": func(ctx context.Context) error {
			_, err := client.Producer(ctx, ProducerOptions{Topic: "t", Name: "p"})
			return err
		},
		"Subscribe": func(ctx context.Context) error {
			_, err := client.Subscribe(ctx, ConsumerOptions{Topic: "t", Subscription: "s"})
			return err
		},
	} {
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error)
		go func() { ended <- ask(ctx) }()
		pending := func() int {
			count, _ := await(context.Background(), c, func(done func(int, *Error)) { done(len(c.cluster.calls), nil) })
			return count
		}
		for pending() == 0 {
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
		for until := time.Now().Add(5 * time.Second); pending() > 0; {
			if time.Now().After(until) {
				t.Fatalf("%s: its request is still there", name)
			}
		}
	}
}

// The page speaks to authors of clients.
func TestRemediesAreForUsers(t *testing.T) {
	for _, code := range []Code{ErrTimedOut, ErrConnectionLost} {
		own, server := fail(code, ""), errorOf(&wire.ErrorReply{Code: uint16(code), Remedy: codes[code].remedy})
		for _, err := range []*Error{own, server} {
			if err.Remedy == "" || strings.Contains(err.Remedy, "sequence") {
				t.Errorf("%v: %s", code, err.Remedy)
			}
		}
	}
}

func TestGeneratedCodeIsThatOfTheSchemas(t *testing.T) {
	told, err := exec.Command("flatc", "--version").Output()
	if err != nil || !strings.Contains(string(told), "2.0.8") {
		t.Skip("there is no flatc 2.0.8")
	}
	if told, err := exec.Command("internal/generate.sh", "--check").CombinedOutput(); err != nil {
		t.Errorf("run internal/generate.sh: %v\n%.2000s", err, told)
	}
}

func TestErrorsAreFoundByCode(t *testing.T) {
	err := fmt.Errorf("while working: %w", fail(ErrUnknownTopic, "there is no x"))
	var known *Error
	if !errors.Is(err, ErrUnknownTopic) || errors.Is(err, ErrTopicExists) || !errors.As(err, &known) || known.Remedy == "" {
		t.Error(err)
	}
}

func TestTopicNames(t *testing.T) {
	for name, want := range map[string]string{
		"orders":                 "default/default/default/orders",
		"andyx://a/b/c/d":        "a/b/c/d",
		"a/b/c/d":                "a/b/c/d",
		"andyx://orders":         "",
		"a/b":                    "",
		"":                       "",
		".hidden":                "default/default/default/.hidden",
		"..":                     "",
		".a/b/c/d":               "",
		strings.Repeat("x", 249): "default/default/default/" + strings.Repeat("x", 249),
		"no good name":           "",
		"a//c/d":                 "",
		strings.Repeat("x", 250): "",
	} {
		path, err := topicPath(name)
		if path != want || (want == "") != (err != nil) {
			t.Errorf("%q: got %q %v, want %q", name, path, err, want)
		}
	}
}

func TestAddresses(t *testing.T) {
	for text, want := range map[string]string{
		"host": "host:6540", "host:1": "host:1", "[::1]:7": "[::1]:7", "::1": "[::1]:6540", "data/admin.sock": "data/admin.sock",
		"host:": "", "http://host:1": "", "": "", "host:99999": "", ":5": "",
	} {
		if got, err := parseAddress(text); got != want || (want == "") != (err != nil) {
			t.Errorf("%q: got %q %v, want %q", text, got, err, want)
		}
	}
}

// The example of RFC 7677.
func TestScramProvesWhatTheRFCSays(t *testing.T) {
	client := scramClient{name: "user", secret: "pencil", nonce: "rOprNGfwEbeRWgbNEkqO"}
	if client.first() != "n,,n=user,r=rOprNGfwEbeRWgbNEkqO" {
		t.Error(client.first())
	}
	answer, err := client.answer("r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096")
	if err != nil {
		t.Fatal(err)
	}
	if want := "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="; answer != want {
		t.Errorf("got %s, want %s", answer, want)
	}
	if client.expected != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Error(client.expected)
	}
	if odd := (&scramClient{name: "a=b,c", nonce: "x"}).first(); odd != "n,,n=a=3Db=2Cc,r=x" {
		t.Error(odd)
	}
	for _, wrong := range []string{"", "r=somebody,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096", "r=rOprNGfwEbeRWgbNEkqOx,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=1"} {
		if _, err := client.answer(wrong); !errors.Is(err, ErrUnauthorized) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestMessagesWithoutAKeyGoRound(t *testing.T) {
	var turns partitionTurns
	turns.grow(3, 2)
	var got []uint32
	for i := 0; i < 6; i++ {
		got = append(got, turns.current())
		turns.advance()
	}
	if !slices.Equal(got, []uint32{2, 0, 1, 2, 0, 1}) {
		t.Error(got)
	}
}

// Over many partitions few are open at a time, and all get the same after a while.
func TestManyPartitionsHaveFewOpenBatches(t *testing.T) {
	const partitions, perBatch = 1000, 10
	var turns partitionTurns
	turns.grow(partitions, 0)
	open, batches := map[uint32]int{}, [partitions]int{}
	for i := 0; i < 100*partitions*perBatch; i++ {
		partition := turns.current()
		open[partition]++
		if len(open) > mostOpenBatches {
			t.Fatalf("%d batches are open", len(open))
		}
		if open[partition] == perBatch {
			delete(open, partition)
			batches[partition]++
			turns.release(partition)
		}
		turns.advance()
	}
	if least, most := slices.Min(batches[:]), slices.Max(batches[:]); most-least > 2 {
		t.Errorf("between %d and %d batches", least, most)
	}
}

func TestAnswersAreJoinedAndKeepTheirOrder(t *testing.T) {
	var q answerQueue
	for _, offset := range []uint64{3, 4, 7, 5} {
		q.add(answer{kind: AnswerAcknowledge}, wire.Range{First: offset, Last: offset})
	}
	q.add(answerOf(AnswerUnacknowledge, 50*time.Millisecond), wire.Range{First: 6, Last: 6})
	first := q.take()
	if !slices.Equal(first.ranges, []wire.Range{{First: 3, Last: 5}, {First: 7, Last: 7}}) || first.given != 4 {
		t.Errorf("%+v", first)
	}
	if !q.putBackHalves(first) {
		t.Fatal("not put back")
	}
	one, two := q.take(), q.take()
	if !slices.Equal(one.ranges, []wire.Range{{First: 3, Last: 4}}) || !slices.Equal(two.ranges, []wire.Range{{First: 5, Last: 5}, {First: 7, Last: 7}}) ||
		one.given+two.given != 4 {
		t.Errorf("%+v %+v", one, two)
	}
	if last := q.take(); last.kind != AnswerUnacknowledge || last.delayMs != 50 || !q.empty() {
		t.Errorf("%+v", last)
	}
	if q.putBackHalves(answerGroup{ranges: []wire.Range{{First: 1, Last: 1}}, given: 1}) {
		t.Error("one message has no halves")
	}
}

func TestRoutesNeverGoBackToAnEarlierMain(t *testing.T) {
	var r route
	r.learned(wire.PartitionMain{Main: 1, MainEpoch: 5, Version: 2})
	r.learned(wire.PartitionMain{Main: 2, MainEpoch: 4, Version: 9})
	if r.node() != 1 || r.epoch() != 5 {
		t.Errorf("%+v", r)
	}
	r.redirected(2, 3) // who is not asked any more says nothing
	r.redirected(1, 3)
	if r.node() != 3 || r.epoch() != 0 {
		t.Errorf("%+v", r)
	}
	r.served(3, 6)
	r.learned(wire.PartitionMain{Main: 1, MainEpoch: 5, Version: 3})
	if r.node() != 3 || r.epoch() != 6 {
		t.Errorf("%+v", r)
	}
}

func TestASpecificRemedyFromTheServerIsShown(t *testing.T) {
	for _, code := range []Code{ErrTimedOut, ErrNotMain, ErrUnauthorized} {
		err := errorOf(&wire.ErrorReply{Code: uint16(code), Remedy: "Do this."})
		if !strings.HasSuffix(err.Error(), "Do this.") || err.ofMessage(false).Remedy != "Do this." {
			t.Errorf("%v", err)
		}
	}
}

func TestAURLIsRejectedAsAURL(t *testing.T) {
	for _, address := range []string{"http://localhost:8540", "https://[::1]", "andyx://host:6540"} {
		if _, err := parseAddress(address); err == nil || err.Code != ErrBadArgument || !strings.Contains(err.Message, "URL") {
			t.Errorf("%s: %v", address, err)
		}
	}
}
