package andyx

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"time"
)

// Version of this client.
const Version = "0.3.0"

// ClientOptions says where the cluster is and how to talk to it. What is 0 or empty has the default
// that is named here.
type ClientOptions struct {
	// HOST:PORT, or several of them separated by commas; any that answer will do. The other nodes of the
	// cluster are learned from it, and each of them can take its place. DATA_DIR/admin.sock of a node on
	// this machine: its owner may do everything there. Default: 127.0.0.1:6540.
	Servers []string
	// Shown by the server. Default: andyx-go.
	Name string
	// Refuses every other cluster. Empty: all but that of the first hello.
	ClusterID string
	// Of Connect, over all servers. Default: 5 s.
	ConnectTimeout time.Duration
	// Of one call, reconnects and redirects included. A context can end it earlier. Default: 30 s.
	RequestTimeout time.Duration
	// A node that has something to answer and sends nothing for so long, pings in vain, is lost: what it
	// was asked goes to another one where that is safe. Default: 3 s.
	PingTimeout time.Duration
	// Before that, after so long, others are asked whether its partitions have moved, and what has moved
	// is followed. Default: 1 s.
	Doubt time.Duration
	// Between attempts to connect: doubles with each failure, with jitter. Default: 20 ms to 1 s.
	BackoffMin, BackoffMax time.Duration
	// Only Servers can be reached, not the nodes that they name: everything goes through the one that
	// answers, which passes it on (a balancer, or any node).
	FrontDoor bool
	// Of jitter and round robin. 0: a random one.
	Seed        uint64
	TLS         TLSOptions
	Credentials Credentials
	// Called about twice a second while it goes on; must not block.
	OnSlowed func(Slowed)
	// Logger receives the client's warnings. Default: slog.Default().
	Logger *slog.Logger
}

// TLSOptions are about encrypted connections (TLS 1.2 and 1.3), to nodes that have a certificate. Files
// are PEM.
type TLSOptions struct {
	Enabled bool
	// Who signs the nodes' certificates. Empty: the system's.
	CAFile string
	// The client's own, where nodes want to see one, with its key.
	CertificateFile, KeyFile string
	// Takes whoever answers for the node: for tests.
	SkipVerify bool
}

// Credentials say who speaks, where servers ask for it: a user, or a token. Neither password nor token
// travels, but for those of an identity provider, which are sent with TLS only.
type Credentials struct {
	User, Password string
	PasswordFile   string // in place of Password; read again for each connection, and before it expires
	Token          string // as it was shown when it was made (KEY:SECRET), or a JWT
	TokenFile      string // a file with one, read again likewise
}

// Slowed says that a node makes the client wait: what its user, or the tenant, may use of it is used up.
// Nothing is lost by that.
type Slowed struct {
	Node string // HOST:PORT
	By   string // "quota-bytes-in=1000000 of tenant shop"
	For  time.Duration
}

func orDefault[T comparable](value, otherwise T) T {
	var zero T
	if value == zero {
		return otherwise
	}
	return value
}

// core is what everything that belongs to a client shares. On its loop, but for what never changes.
type core struct {
	options    ClientOptions
	tls        *tls.Config // nil: without
	byPath     bool
	loop       *loop
	cluster    *cluster
	backoff    backoff
	random     random
	clusterID  string // every other one is refused; empty: not known yet
	parts      map[part]struct{}
	nextStream uint32
	maxFrame   uint32 // bytes, the least that a node has said; 0: none has
	closing    *Error
	goroutines sync.WaitGroup // added to on the loop
}

// A producer or consumer, which ends with its client.
type part interface{ end(*Error) }

// Client is the connection of a program to Andy X. Producers, consumers and administration share it. It
// is safe for concurrent use. Lost connections come back by themselves.
type Client struct {
	core      *core
	closeOnce sync.Once
}

// Connect says hello; the first server that answers is used. It fails with ErrUnreachable, ErrTimedOut,
// ErrBadArgument (an address, a file), ErrNotEncrypted, ErrUnauthorized, ErrWrongCluster or
// ErrUnsupportedVersion. The context is of this call only.
func Connect(ctx context.Context, options ClientOptions) (*Client, error) {
	c, err := newCore(options)
	if err != nil {
		return nil, err
	}
	client := &Client{core: c}
	_, failed := await(ctx, c, func(done func(struct{}, *Error)) {
		c.cluster.start(func(err *Error) { done(struct{}{}, err) })
	})
	if failed != nil {
		client.Close()
		return nil, failed
	}
	return client, nil
}

func newCore(options ClientOptions) (*core, *Error) {
	options.Name = orDefault(options.Name, "andyx-go")
	options.ConnectTimeout = orDefault(options.ConnectTimeout, 5*time.Second)
	options.RequestTimeout = orDefault(options.RequestTimeout, 30*time.Second)
	options.PingTimeout = orDefault(options.PingTimeout, 3*time.Second)
	options.Doubt = orDefault(options.Doubt, time.Second)
	options.BackoffMin = orDefault(options.BackoffMin, 20*time.Millisecond)
	options.BackoffMax = orDefault(options.BackoffMax, time.Second)
	for _, span := range []time.Duration{
		options.ConnectTimeout, options.RequestTimeout, options.PingTimeout, options.Doubt, options.BackoffMin, options.BackoffMax,
	} {
		if span < time.Millisecond {
			return nil, fail(ErrBadArgument, "timeouts and back-offs of a client have at least 1 ms, not %v", span)
		}
	}
	if len(options.Servers) == 0 {
		options.Servers = []string{"127.0.0.1:" + defaultPort}
	}
	c := &core{options: options, clusterID: options.ClusterID, parts: map[part]struct{}{}}
	var servers []string
	for _, text := range options.Servers {
		for _, one := range strings.Split(text, ",") {
			address, err := parseAddress(strings.TrimSpace(one))
			if err != nil {
				return nil, err
			}
			c.byPath = c.byPath || isPath(address) // other nodes would ask who speaks
			servers = append(servers, address)
		}
	}
	if _, err := options.Credentials.read(); err != nil {
		return nil, err
	}
	if options.TLS.Enabled {
		var err *Error
		if c.tls, err = options.TLS.config(); err != nil {
			return nil, err
		}
	}
	c.backoff = backoff{options.BackoffMin.Milliseconds(), options.BackoffMax.Milliseconds()}
	c.random = random(orDefault(options.Seed, randomNumber()))
	c.loop = newLoop()
	c.cluster = newCluster(c, servers)
	return c, nil
}

func (o TLSOptions) config() (*tls.Config, *Error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"andyx"}, InsecureSkipVerify: o.SkipVerify}
	if o.CAFile != "" {
		pem, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, fail(ErrBadArgument, "%v", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fail(ErrBadArgument, "%s has no certificate", o.CAFile)
		}
	}
	if (o.CertificateFile == "") != (o.KeyFile == "") {
		return nil, fail(ErrBadArgument, "a certificate and its key are given together")
	}
	if o.CertificateFile != "" {
		pair, err := tls.LoadX509KeyPair(o.CertificateFile, o.KeyFile)
		if err != nil {
			return nil, fail(ErrBadArgument, "%s: %v", o.CertificateFile, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func tlsFor(config *tls.Config, address string) *tls.Config {
	own := config.Clone()
	own.ServerName, _, _ = net.SplitHostPort(address)
	return own
}

// Close ends everything at once, without flushing: what is not answered fails with ErrShuttingDown. It
// returns when no goroutine of the client is left; not from a callback. Idempotent.
func (c *Client) Close() {
	c.closeOnce.Do(func() {
		reason := fail(ErrShuttingDown, "the client is closed")
		c.core.loop.post(func() {
			c.core.closing = reason
			for part := range c.core.parts {
				part.end(reason)
			}
			c.core.cluster.shutDown(reason)
			c.core.loop.end()
		})
	})
	<-c.core.loop.done
	c.core.goroutines.Wait()
}

// Does something on the loop and waits for what it gives to `done`, which may be called later, and more
// than once.
func await[T any](ctx context.Context, c *core, begin func(done func(T, *Error))) (T, error) {
	type result struct {
		value T
		err   *Error
	}
	results := make(chan result, 1)
	done := func(value T, err *Error) {
		select {
		case results <- result{value, err}:
		default:
		}
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, errorOfContext(ctx)
	}
	closed := !c.loop.post(func() {
		if c.closing != nil {
			done(none, c.closing)
			return
		}
		begin(done)
	})
	if closed {
		return none, fail(ErrShuttingDown, "the client is closed")
	}
	select {
	case r := <-results:
		return r.value, r.err.orNil()
	case <-ctx.Done():
		ended := errorOfContext(ctx)
		last := make(chan *Error, 1)
		if c.loop.post(func() {
			last <- c.cluster.trouble()
			c.cluster.forgetUnwanted()
		}) {
			select {
			case trouble := <-last:
				if trouble != nil {
					ended.Message += "; last: " + trouble.Code.Error() + ": " + trouble.Message
				}
			case <-c.loop.done:
			}
		}
		return none, ended
	case <-c.loop.done:
	}
	select {
	case r := <-results:
		return r.value, r.err.orNil()
	default:
		return none, fail(ErrShuttingDown, "the client is closed")
	}
}
