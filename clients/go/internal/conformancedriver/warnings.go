package main

import (
	"context"
	"log/slog"
	"sync"
)

// warningCodes is a log handler that collects the codes of the clients' warnings.
type warningCodes struct {
	mutex sync.Mutex
	codes []string
}

func (w *warningCodes) Enabled(context.Context, slog.Level) bool { return true }
func (w *warningCodes) WithAttrs([]slog.Attr) slog.Handler       { return w }
func (w *warningCodes) WithGroup(string) slog.Handler            { return w }

func (w *warningCodes) Handle(_ context.Context, record slog.Record) error {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	record.Attrs(func(attribute slog.Attr) bool {
		if attribute.Key == "code" {
			w.codes = append(w.codes, attribute.Value.String())
		}
		return true
	})
	return nil
}

func (d *driver) warnings(context.Context, *request) (any, error) {
	d.warned.mutex.Lock()
	defer d.warned.mutex.Unlock()
	return object{"warnings": append([]string{}, d.warned.codes...)}, nil
}
