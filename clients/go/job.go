package andyx

import "time"

// Job is a message that Client.Work passes to a handler. To test a handler without a server, call it with a Job and a
// context of your own.
type Job struct {
	Message
	// Outputs are written exactly once if the handler succeeds; see Consumer.AcknowledgeWithOutputs. If they are
	// invalid, the job fails.
	Outputs []Output
}

// RetryError is the error that Retry returns.
type RetryError struct {
	Err   error
	Delay time.Duration
}

// Retry returns an error that makes Client.Work run the job again after delay instead of the queue's back-off. This
// counts as a failed delivery. The delay is capped at 7 days, and err can be nil.
func Retry(err error, delay time.Duration) error { return &RetryError{err, delay} }

// Error returns the text of the underlying error.
func (e *RetryError) Error() string { return textOr(e.Err, "retry requested") }

// Unwrap returns the underlying error.
func (e *RetryError) Unwrap() error { return e.Err }

// RejectError is the error that Reject returns.
type RejectError struct{ Err error }

// Reject returns an error that makes Client.Work move the job to the dead-letter topic without further retries. The
// text of err, which can be nil, is stored as the reason.
func Reject(err error) error { return &RejectError{err} }

// Error returns the text of the underlying error.
func (e *RejectError) Error() string { return textOr(e.Err, "rejected") }

// Unwrap returns the underlying error.
func (e *RejectError) Unwrap() error { return e.Err }

func textOr(err error, otherwise string) string {
	if err == nil {
		return otherwise
	}
	return err.Error()
}
