// Package andyx is the Go client for Andy X, a distributed streaming platform.
//
// A [Client] is a connection to a cluster. Use it to create a [Producer], which sends messages to a topic, a
// [Consumer], which receives the messages of a subscription, or an [Admin], which manages the cluster:
//
//	client, err := andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{"127.0.0.1:6540"}})
//	producer, err := client.Producer(ctx, andyx.ProducerOptions{Topic: "orders"})
//	delivered, err := producer.SendAndWait(ctx, andyx.OutMessage{Payload: []byte("one book")})
//
// To run the jobs of a queue, pass a handler to [Client.Work].
//
// All of these types are safe for concurrent use. The client finds the main (leader) of each partition,
// follows failovers and reconnects automatically. By default, retries never store a message twice, and a
// message is redelivered until it is acknowledged.
//
// Blocking functions take a context that cancels the wait. Errors have the type *[Error], and errors.Is
// matches them against codes such as [ErrUnknownTopic].
//
// If the documentation of a callback says that it must not block, the whole client stalls while it runs.
package andyx
