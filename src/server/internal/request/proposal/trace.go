package proposal

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"quoin.dev/server/config"
)

// tracerName is the instrumentation scope of the member's spans.
const tracerName = "quoin.dev/server/member"

// Tracer returns the tracer of the request in ctx, or nil if the request is not traced. With tracing disabled it skips the lookup.
func Tracer(ctx context.Context, cfg *config.Config) trace.Tracer {
	if !cfg.Tracing.Enabled {
		return nil
	}
	span := trace.SpanFromContext(ctx)
	if !span.IsRecording() {
		return nil
	}
	return span.TracerProvider().Tracer(tracerName)
}

// traceProposal adds two spans: replicating the request, and applying it.
func (p *Proposer) traceProposal(ctx context.Context, request Pending, o *Outcome) {
	t := Tracer(ctx, p.Config)
	if t == nil || o.ApplyStart.IsZero() {
		return
	}
	kind := trace.WithAttributes(attribute.String("quoin.request", request.kind))
	_, span := t.Start(ctx, "log", trace.WithTimestamp(request.start), kind)
	span.End(trace.WithTimestamp(o.ApplyStart))
	_, span = t.Start(ctx, "apply", trace.WithTimestamp(o.ApplyStart), kind)
	span.End(trace.WithTimestamp(o.ApplyEnd))
}
