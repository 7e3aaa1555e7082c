package andyx

import "slices"

// HeaderCarrier presents the headers of a message as text. It implements OpenTelemetry's propagation.TextMapCarrier, so
// you can pass it to Inject and Extract.
type HeaderCarrier struct{ headers *[]Header }

// Carrier returns a view of the message's headers, for injecting a trace context.
func (m *OutMessage) Carrier() HeaderCarrier { return HeaderCarrier{&m.Headers} }

// Carrier returns a view of the message's headers, for extracting a trace context.
func (m *Message) Carrier() HeaderCarrier { return HeaderCarrier{&m.Headers} }

// Get returns the value of the last header with this name, or an empty string if there is none.
func (c HeaderCarrier) Get(name string) string {
	for i := len(*c.headers) - 1; i >= 0; i-- {
		if header := (*c.headers)[i]; header.Name == name {
			return string(header.Value)
		}
	}
	return ""
}

// Set replaces all headers with this name. The message gets a new slice, because others may share the old one.
func (c HeaderCarrier) Set(name, value string) {
	others := slices.DeleteFunc(slices.Clone(*c.headers), func(header Header) bool { return header.Name == name })
	*c.headers = append(others, Header{name, []byte(value)})
}

// Keys returns the distinct names of the headers, in sorted order.
func (c HeaderCarrier) Keys() []string {
	names := make([]string, len(*c.headers))
	for i, header := range *c.headers {
		names[i] = header.Name
	}
	slices.Sort(names)
	return slices.Compact(names)
}
