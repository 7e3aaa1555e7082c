// Command conformancedriver lets the conformance suite drive this client: requests and answers are lines of
// JSON, as clients/conformance/README.md says.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	andyx "github.com/andyx/andyx/clients/go"
)

func main() {
	d := &driver{clients: map[string]*andyx.Client{}, producers: map[string]*producer{}, consumers: map[string]*consumer{}, watches: map[string]*andyx.KeyWatch{}}
	d.workers = map[string]*worker{}
	lines := bufio.NewReader(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	out.SetEscapeHTML(false)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			break
		}
		ok, failed := d.answer(line)
		answer := map[string]any{"ok": ok}
		if failed != nil {
			answer = map[string]any{"error": errorFields(failed)}
		}
		if err := out.Encode(answer); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	d.abandonWorkers()
	for _, client := range d.clients {
		client.Close()
	}
}

type object = map[string]any

type driver struct {
	clients   map[string]*andyx.Client
	producers map[string]*producer
	consumers map[string]*consumer
	watches   map[string]*andyx.KeyWatch
	workers   map[string]*worker
	warned    warningCodes
}

// Errors that are not of the client.
var errLacks = errors.New("lacks")

func (d *driver) answer(line []byte) (any, error) {
	var r request
	if err := json.Unmarshal(line, &r); err != nil {
		return nil, fmt.Errorf("a request that is none: %w", err)
	}
	do, known := requests[r.Do]
	if !known {
		return nil, errLacks
	}
	return do(d, context.Background(), &r)
}

func errorFields(err error) object {
	var known *andyx.Error
	if errors.As(err, &known) {
		stored := "not_stored"
		if known.MaybeStored {
			stored = "maybe_stored"
		}
		fields := object{"code": known.Code.Error(), "message": known.Error(), "retriable": known.Retriable, "stored": stored}
		if failed := known.Condition; failed != nil {
			if failed.Offset != andyx.NoOffset {
				fields["offset"] = failed.Offset
			}
			if failed.Index >= 0 {
				fields["index"] = failed.Index
			}
		}
		return fields
	}
	if errors.Is(err, errLacks) {
		return object{"code": "lacks"}
	}
	return object{"code": "driver", "message": err.Error()}
}
