package andyx_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	andyx "github.com/andyx/andyx/clients/go"
)

func sendEmail(_ context.Context, job *andyx.Job) error {
	if !bytes.ContainsRune(job.Payload, '@') {
		return andyx.Reject(errors.New("invalid address"))
	}
	fmt.Printf("sent an email to %s\n", job.Payload)
	return nil
}

// This worker runs eight jobs at a time. After Ctrl-C or SIGTERM, it finishes its running jobs and exits.
func ExampleClient_Work() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{"127.0.0.1:6540"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := client.Work(ctx, andyx.WorkOptions{Topic: "emails", Subscription: "mailer", Concurrency: 8}, sendEmail); err != nil {
		log.Fatal(err)
	}
}

// You can test a handler without a server.
func ExampleJob() {
	err := sendEmail(context.Background(), &andyx.Job{Message: andyx.Message{Payload: []byte("nobody")}})
	var rejected *andyx.RejectError
	fmt.Println(errors.As(err, &rejected), err)
	// Output: true invalid address
}
