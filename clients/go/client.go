package andyx

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// Version is the version of this client.
const Version = "0.8.0"

// ClientOptions configures Connect. Fields with a zero value use their defaults.
type ClientOptions struct {
	// Servers lists HOST:PORT addresses; an entry can also hold several, separated by commas. The client discovers
	// the rest of the cluster from the first server that responds. The path DATA_DIR/admin.sock connects to a
	// local node with full admin permissions. Default: 127.0.0.1:6540.
	Servers []string
	// Name is the client name that the server displays. Default: andyx-go.
	Name string
	// ClusterID makes the client skip servers of any other cluster. If it is empty, all Servers must belong to one
	// cluster: Connect waits up to a quarter of Doubt for them, and fails with ErrWrongCluster if they do not.
	ClusterID string
	// ConnectTimeout limits Connect, across all servers. Default: 5 s.
	ConnectTimeout time.Duration
	// RequestTimeout limits one request, including reconnects and redirects. A context can end the request
	// earlier. Default: 30 s.
	RequestTimeout time.Duration
	// PingTimeout is how long a node that owes a response can stay silent, even when pinged, before the client
	// disconnects. Requests are then retried on another node if that is safe. Default: 3 s.
	PingTimeout time.Duration
	// Doubt is how long a node can stay silent before the client asks other nodes whether its partitions have
	// moved. Default: 1 s.
	Doubt time.Duration
	// BackoffMin and BackoffMax bound the delay between retries, which doubles with each failure and has jitter.
	// Default: 20 ms and 1 s.
	BackoffMin, BackoffMax time.Duration
	// FrontDoor sends all requests through Servers as a proxy (a load balancer or any node). Use it if the other
	// nodes are not directly reachable.
	FrontDoor bool
	// Seed initializes the random numbers for jitter and round-robin partitioning. Default: random.
	Seed        uint64
	TLS         TLSOptions
	Credentials Credentials
	// OnSlowed is called about twice per second while a quota throttles the client. It must not block.
	OnSlowed func(Slowed)
	// Logger receives the client's warnings. Default: slog.Default().
	Logger *slog.Logger
}

// Credentials authenticate the client as a user or with a token. Passwords and token secrets are never sent to the
// server. A JWT from an identity provider is sent, but only over TLS or to the local machine.
type Credentials struct {
	User, Password string
	PasswordFile   string // replaces Password; read for each connection and before the credentials expire
	Token          string // KEY:SECRET, or a JWT
	TokenFile      string // replaces Token; read in the same way as PasswordFile
}

// Slowed reports that a node throttles the client because its user or tenant has exceeded a quota. No messages are
// lost.
type Slowed struct {
	Node string // HOST:PORT
	By   string // the quota, such as "quota-bytes-in=1000000 of tenant shop"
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
	tls        *tlsFiles // nil: without
	byPath     bool
	hasJWTFile bool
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

	keys  keyTopics
	clock clusterClock
}

func (c *core) logger() *slog.Logger { return orDefault(c.options.Logger, slog.Default()) }

// A producer or consumer, which ends with its client.
type part interface{ end(*Error) }

// Client is a connection to a cluster. Its producers, consumers and Admin share its network connections, which
// reconnect automatically. It is safe for concurrent use.
type Client struct {
	core      *core
	closeOnce sync.Once
}

// Connect connects to the first server that responds. The context applies only to this call.
//
// It can fail with ErrUnreachable, ErrTimedOut, ErrBadArgument (an invalid address or file), ErrNotEncrypted,
// ErrUnauthorized, ErrWrongCluster or ErrUnsupportedVersion (a server before 0.7.0).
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
			return nil, fail(ErrBadArgument, "client timeouts and backoff delays must be at least 1 ms, not %v", span)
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
	proof, invalid := options.Credentials.read()
	if invalid != nil {
		return nil, invalid
	}
	c.hasJWTFile = options.Credentials.TokenFile != "" && proof.bearer != ""
	if options.TLS.Enabled {
		var err *Error
		if c.tls, err = loadTLSFiles(options.TLS); err != nil {
			return nil, err
		}
	}
	c.backoff = backoff{options.BackoffMin.Milliseconds(), options.BackoffMax.Milliseconds()}
	c.random = random(orDefault(options.Seed, randomNumber()))
	c.loop = newLoop()
	c.cluster = newCluster(c, servers)
	return c, nil
}

// Close closes the client and all its producers and consumers without flushing them. Pending operations fail with
// ErrShuttingDown. Close returns when all goroutines of the client have exited, so do not call it from a callback.
// Further calls have no effect.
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
					ended.Message += "; last error: " + trouble.Code.Error() + ": " + trouble.Message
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
