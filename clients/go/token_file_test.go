package andyx_test

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

func TestAClientContinuesWhenItsTokenFileIsRenewedLate(t *testing.T) {
	directory := t.TempDir()
	write := func(name, text string) {
		if err := errors.Join(os.WriteFile(directory+"/next", []byte(text), 0o600), os.Rename(directory+"/next", directory+"/"+name)); err != nil {
			t.Fatal(err)
		}
	}
	encode := base64.RawURLEncoding.EncodeToString
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	write("keys", fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"1","x":%q}]}`, encode(key.Public().(ed25519.PublicKey))))
	writeToken := func(lifetime time.Duration) {
		claims := fmt.Sprintf(`{"sub":"ann","iss":"i","exp":%d}`, time.Now().Add(lifetime).Unix())
		signed := encode([]byte(`{"alg":"EdDSA","kid":"1"}`)) + "." + encode([]byte(claims))
		write("token", signed+"."+encode(ed25519.Sign(key, []byte(signed))))
	}
	own := startServer(t, "--require-auth", "--jwt-keys", directory+"/keys", "--jwt-issuer", "i")
	ctx := within(t, patience)
	owner := connect(t, andyx.ClientOptions{Servers: []string{own.directory + "/data/admin.sock"}})
	must(owner.Admin().Users().Create(ctx, andyx.NewUser{Name: "ann", Grants: []andyx.Grant{{Place: "*", Administer: true}}}))(t)

	options := andyx.ClientOptions{Servers: []string{own.address}, Credentials: andyx.Credentials{TokenFile: directory + "/token"}}
	writeToken(-time.Hour)
	if _, err := andyx.Connect(ctx, options); !errors.Is(err, andyx.ErrUnauthorized) {
		t.Fatalf("a new client got %v", err)
	}
	writeToken(time.Hour)
	producer := openProducer(t, connect(t, options), andyx.ProducerOptions{Topic: "t"})
	writeToken(-time.Hour)
	own.stop()
	own.start()
	// The producer must outlast several rejections.
	if _, err := producer.SendAndWait(within(t, 2*time.Second), andyx.OutMessage{}); err == nil || errors.Is(err, andyx.ErrUnauthorized) {
		t.Fatalf("a send with the expired token got %v", err)
	}
	writeToken(time.Hour)
	must(producer.SendAndWait(ctx, andyx.OutMessage{}))(t)
}
