package conf

import (
	"fmt"
	"math"
	"time"
)

const (
	maxInFlight = 1_000_000
	maxBuffer   = math.MaxInt32
	maxEmbedded = 31
)

// advanced lists the options that few deployments need to change.
func advanced(p *parser) []*option {
	const g = "Advanced"
	return []*option{
		{group: g, name: "max-in-flight", arg: "count", def: "1024", set: number(&p.MaxInFlight, 1, maxInFlight),
			usage: "maximum unfinished commands per connection, and commands per transaction; further commands wait"},
		{group: g, name: "write-timeout", arg: "duration", def: "10s", set: seconds(duration(&p.WriteTimeout, time.Millisecond, forever)),
			usage: "close a connection that reads none of its pending replies, and sends nothing, for this long"},
		{group: g, name: "client-query-buffer-limit", arg: "size", set: size(&p.QueryBuffer, mb, maxBuffer),
			usage: "maximum size of one command; if unset, twice --proto-max-bulk-len"},
		{group: g, name: "client-output-buffer-limit", arg: "size", set: size(&p.OutputBuffer, 64<<10, maxBuffer),
			usage: "maximum size of pending commands and replies per connection; at the limit the proxy pauses reading; if unset, finished replies wait within --maxmemory-clients"},
		{group: g, name: "pubsub-output-buffer-limit", arg: "size", def: "8mb", set: size(&p.PubSubBuffer, 64<<10, maxBuffer),
			usage: "maximum size of undelivered messages per subscriber; at the limit the connection is closed"},
		{group: g, name: "embedded-masters", arg: "count", def: "5", set: number(&p.EmbeddedMasters, 1, maxEmbedded),
			usage: "number of in-memory masters to run if --masters is unset"},
		{group: g, name: "address", arg: "host:port", set: p.setHealthcheckAddress,
			usage: "address or unix:///path that healthcheck connects to; if unset, derived from --listen or --unixsocket"},
		{group: g, name: "ok-to-stop", arg: "true|false", set: parsed(&p.OKToStop, yesNo),
			usage: "make healthcheck wait until one master may be stopped"},
		{group: g, name: "ok-to-stop-proxy", arg: "true|false", set: parsed(&p.OKToStopProxy, yesNo),
			usage: "make healthcheck wait until another proxy can take over"},
		{group: g, name: "ok-to-stop-timeout", arg: "duration", def: "5m", set: duration(&p.OKToStopTimeout, 0, forever),
			usage: "how long healthcheck waits for either answer before it fails; 0 asks once"},
	}
}

// checkBuffers makes the largest argument fit into the largest command. If only
// one of the two limits is set, the other follows it.
func (p *parser) checkBuffers() {
	switch bulk, query := p.option("proto-max-bulk-len"), p.option("client-query-buffer-limit"); {
	case p.QueryBuffer == 0:
		p.QueryBuffer = 2 * p.MaxBulk
	case p.MaxBulk < p.QueryBuffer:
	case !bulk.given:
		p.MaxBulk = p.QueryBuffer / 2
	default:
		p.fault(query.source, fmt.Errorf("%s must be larger than %s (%s)", query.text, bulk.source, bulk.text))
	}
}
