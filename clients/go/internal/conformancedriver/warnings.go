package main

import (
	"context"
	"log/slog"
)

// warningCodes is a log handler that collects the codes of the clients' warnings. Clients log on the
// goroutine that calls them, so it needs no lock.
type warningCodes struct{ codes []string }

func (w *warningCodes) Enabled(context.Context, slog.Level) bool { return true }
func (w *warningCodes) WithAttrs([]slog.Attr) slog.Handler       { return w }
func (w *warningCodes) WithGroup(string) slog.Handler            { return w }

func (w *warningCodes) Handle(_ context.Context, record slog.Record) error {
	record.Attrs(func(attribute slog.Attr) bool {
		if attribute.Key == "code" {
			w.codes = append(w.codes, attribute.Value.String())
		}
		return true
	})
	return nil
}

func (d *driver) warnings(context.Context, *request) (any, error) {
	return object{"warnings": append([]string{}, d.warned.codes...)}, nil
}
