package andyx_test

import (
	"net"
	"strings"
	"testing"

	andyx "github.com/andyx/andyx/clients/go"
)

// To a client, this server is a node that listens on 0.0.0.0 behind a mapped port.
func TestAWildcardAddressIsReplacedWithTheOneThatWorks(t *testing.T) {
	silent := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer silent.Close()
	node := startServer(t, "--advertise", strings.Replace(silent.Addr().String(), "127.0.0.1", "0.0.0.0", 1))
	client := connect(t, andyx.ClientOptions{Servers: []string{node.address}})
	producer := openProducer(t, client, andyx.ProducerOptions{Topic: newTopic(t, client, 1)})
	must(producer.SendAndWait(within(t, patience), andyx.OutMessage{Payload: []byte("one")}))(t)
}
