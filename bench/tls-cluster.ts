import { freePorts } from '../test/support/ports.js';
import { benchCertificates, mutualTlsFlags } from './certificates.js';
import type { Contender } from './contenders.js';
import { BenchServer, type ServerOptions } from './server.js';

const MEMBERS = 3;

/**
 * Three fresh members as kubeadm sets them up, with mutual TLS for clients and peers. Each was scraped once.
 * `prepareMember` runs before a member starts, and returns flags for it alone.
 */
export async function startTlsCluster(
  contender: Contender,
  options: ServerOptions,
  prepareMember?: (index: number, peerPort: number) => string[],
): Promise<BenchServer[]> {
  const free = await freePorts(3 * MEMBERS);
  const plans = Array.from({ length: MEMBERS }, (_, index) => {
    const ports = free.splice(0, 2);
    const metricsUrl = `http://127.0.0.1:${free.pop()}`;
    return { name: `m${index + 1}`, ports, peerUrl: `https://127.0.0.1:${ports[1]}`, metricsUrl };
  });
  const starts = plans.map(({ name, ports, peerUrl, metricsUrl }, index) => {
    const flags = [
      `--name=${name}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=${plans.map((plan) => `${plan.name}=${plan.peerUrl}`).join()}`,
      `--listen-metrics-urls=${metricsUrl}`,
      ...mutualTlsFlags(benchCertificates(), '--peer-'),
      ...(options.flags ?? []),
      ...(prepareMember?.(index, ports[1] ?? 0) ?? []),
    ];
    return BenchServer.start(contender, { ...options, flags, mutualTls: true }, ports);
  });
  try {
    const members = await Promise.all(starts);
    for (const { metricsUrl } of plans) {
      const response = await fetch(`${metricsUrl}/metrics`);
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`/metrics answered with ${response.status}`);
    }
    return members;
  } catch (error) {
    await Promise.allSettled(starts.map(async (start) => (await start).remove()));
    throw error;
  }
}
