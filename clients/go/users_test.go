package andyx_test

import (
	"net"
	"testing"

	flatbuffers "github.com/google/flatbuffers/go"

	andyx "github.com/andyx/andyx/clients/go"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// hasSHA512 reports whether the server has a SCRAM-SHA-512 verifier for its first user or token.
func hasSHA512(t *testing.T, s *server, token bool) bool {
	socket := must(net.Dial("tcp", s.address))(t)
	defer socket.Close()
	var reply []byte
	for i, request := range []wire.Request{wire.Ask(protocol.BodyHello, uint16(3), uint16(3)), wire.Ask(protocol.BodyIdentityList, token)} {
		must(socket.Write(request.Encode(uint64(i + 1))))(t)
		reply = must(readFrame(socket))(t)
	}
	var body flatbuffers.Table
	if frame := protocol.GetSizePrefixedRootAsFrame(reply, 0); frame.BodyType() != protocol.BodyIdentityReply || !frame.Body(&body) {
		t.Fatalf("unexpected response %v", frame.BodyType())
	}
	var list protocol.IdentityReply
	list.Init(body.Bytes, body.Pos)
	var first protocol.IdentityInfo
	return list.Identities(&first, 0) && first.HasSecretSha512()
}

func TestPasswordsAndTokensGetASHA512Verifier(t *testing.T) {
	own, ctx := startServer(t), within(t, patience)
	users := connect(t, andyx.ClientOptions{Servers: []string{own.address}}).Admin().Users()
	must(users.Create(ctx, andyx.NewUser{Name: "bob"}))(t)
	if hasSHA512(t, own, false) {
		t.Error("a user without a password has a verifier")
	}
	must(users.Alter(ctx, "bob", andyx.UserAlteration{Password: "a changed password"}))(t)
	if !hasSHA512(t, own, false) {
		t.Error("Alter sent no verifier")
	}
	must(users.Create(ctx, andyx.NewUser{Name: "alice", Password: "the first password"}))(t)
	if !hasSHA512(t, own, false) {
		t.Error("Create sent no verifier")
	}
	if _, _, err := users.CreateToken(ctx, andyx.NewToken{Grant: andyx.Grant{Place: "default", Produce: true}}); err != nil || !hasSHA512(t, own, true) {
		t.Errorf("CreateToken sent no verifier: %v", err)
	}
}

func TestAShortPasswordIsAcceptedWithAWarning(t *testing.T) {
	own, ctx := startServer(t), within(t, patience)
	warnings := warningCounter{code: "short_password"}
	users := connect(t, andyx.ClientOptions{Servers: []string{own.address}, Logger: warnings.logger()}).Admin().Users()
	must(users.Create(ctx, andyx.NewUser{Name: "carol"}))(t)
	must(users.Create(ctx, andyx.NewUser{Name: "bob", Password: "123456789012"}))(t)
	if got := warnings.Load(); got != 0 {
		t.Errorf("%d warnings, want none", got)
	}
	must(users.Create(ctx, andyx.NewUser{Name: "alice", Password: "12345678901"}))(t)
	must(users.Alter(ctx, "bob", andyx.UserAlteration{Password: "äöüäöüäöü"}))(t)
	if got := warnings.Load(); got != 2 {
		t.Errorf("%d warnings, want 2", got)
	}
}
