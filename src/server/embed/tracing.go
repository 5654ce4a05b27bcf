package embed

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"
	"google.golang.org/grpc/stats"

	"quoin.dev/api/version"
	"quoin.dev/server/config"
)

// This file exports the request spans of one member to an OpenTelemetry collector.
//
// A request with a W3C trace context follows its caller's sampling decision. Other requests are sampled at random. There is no
// global state: each server has its own provider and tracers.

// traceProvider collects finished spans and exports them in batches. It queues at most 2048 spans. While the collector is unavailable,
// spans are dropped and requests never block.
type traceProvider struct {
	spans *trace.TracerProvider
	stop  context.CancelFunc // cancels exports in flight
}

// newTraceProvider returns a provider for a configuration that enables tracing. It does not wait for the collector, which may be down at times.
func newTraceProvider(ctx context.Context, o config.Tracing, logger *zap.Logger) (*traceProvider, error) {
	exporter, err := otlptracegrpc.New(ctx, otlptracegrpc.WithEndpoint(o.Address), otlptracegrpc.WithInsecure())
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	about := []attribute.KeyValue{attribute.String("service.name", o.ServiceName), attribute.String("service.version", version.Product)}
	if o.InstanceID != "" {
		about = append(about, attribute.String("service.instance.id", o.InstanceID))
	}
	sending, stop := context.WithCancel(context.Background())
	return &traceProvider{stop: stop, spans: trace.NewTracerProvider(
		trace.WithBatcher(&loggingExporter{SpanExporter: exporter, logger: logger, sending: sending}),
		trace.WithResource(resource.NewSchemaless(about...)),
		trace.WithSampler(trace.ParentBased(ratioSampler(o.SamplingRate))),
	)}, nil
}

// ratioSampler samples perMillion out of a million requests. It applies when the caller made no sampling decision.
func ratioSampler(perMillion int) trace.Sampler {
	if perMillion == 0 {
		return trace.NeverSample()
	}
	return trace.TraceIDRatioBased(float64(perMillion) / 1e6)
}

// Handler begins and ends a span for every call of a gRPC server.
func (p *traceProvider) Handler() stats.Handler {
	return otelgrpc.NewServerHandler(
		otelgrpc.WithTracerProvider(p.spans),
		otelgrpc.WithMeterProvider(noop.NewMeterProvider()), // not the embedding program's global provider
		otelgrpc.WithPropagators(propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})),
	)
}

// Close flushes the remaining spans, until ctx is done.
func (p *traceProvider) Close(ctx context.Context) error {
	defer p.stop()
	return p.spans.Shutdown(ctx)
}

// loggingExporter reports export errors in the member's log. OpenTelemetry would print them to stderr.
type loggingExporter struct {
	trace.SpanExporter
	logger  *zap.Logger
	sending context.Context // canceled by Close, which does not wait for an unreachable collector

	mu         sync.Mutex // guards lastWarned
	lastWarned time.Time
}

// warnInterval is the minimum time between warnings about an unreachable collector.
const warnInterval = time.Minute

// ExportSpans implements trace.SpanExporter.
func (q *loggingExporter) ExportSpans(ctx context.Context, spans []trace.ReadOnlySpan) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(q.sending, cancel)()
	err := q.SpanExporter.ExportSpans(ctx, spans)
	if err == nil || q.sending.Err() != nil {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.lastWarned) >= warnInterval {
		q.lastWarned = time.Now()
		q.logger.Warn("failed to export trace spans; check the collector at --distributed-tracing-address",
			zap.Int("spans", len(spans)), zap.Error(err))
	}
	return nil
}
