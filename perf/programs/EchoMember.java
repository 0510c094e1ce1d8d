// One member of an Aeron Cluster: media driver, archive, consensus module and an echo service.
// The service checks the order and every byte of the commands. It prints "leader" when it leads.
//
// usage: EchoMember ID MEMBERS DRIVER_DIRECTORY DATA_DIRECTORY COUNTERS SIZE

import io.aeron.ExclusivePublication;
import io.aeron.Image;
import io.aeron.archive.Archive;
import io.aeron.archive.ArchiveThreadingMode;
import io.aeron.archive.client.AeronArchive;
import io.aeron.cluster.ClusterMember;
import io.aeron.cluster.ClusteredMediaDriver;
import io.aeron.cluster.ConsensusModule;
import io.aeron.cluster.codecs.CloseReason;
import io.aeron.cluster.service.ClientSession;
import io.aeron.cluster.service.Cluster;
import io.aeron.cluster.service.ClusteredService;
import io.aeron.cluster.service.ClusteredServiceContainer;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.ThreadingMode;
import io.aeron.logbuffer.Header;
import java.io.File;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.NoOpLock;
import org.agrona.concurrent.UnsafeBuffer;

final class EchoMember implements ClusteredService {
  private static final int MTU = 8192;
  private static final int SOCKET_BYTES = 2 << 20;
  // Half a term may be in flight, which holds the largest window.
  private static final int TERM_BYTES = 16 << 20;
  private static final String ANY_PORT = "aeron:udp?endpoint=127.0.0.1:0";
  private static final String LOCAL_CONTROL = "aeron:ipc?term-length=64k";

  private final UnsafeBuffer counters;
  private final int id;
  private final int size;
  private Cluster cluster;
  private long checked;

  private EchoMember(UnsafeBuffer counters, int id, int size) {
    this.counters = counters;
    this.id = id;
    this.size = size;
  }

  public static void main(String[] arguments) throws InterruptedException {
    final int id = Integer.parseInt(arguments[0]);
    final String members = arguments[1];
    final String driver = arguments[2];
    final File data = new File(arguments[3]);
    final var service =
        new EchoMember(Commands.mapCounters(arguments[4]), id, Integer.parseInt(arguments[5]));
    final var archiveClient = new AeronArchive.Context()
        .aeronDirectoryName(driver)
        .lock(NoOpLock.INSTANCE)
        .controlRequestChannel(LOCAL_CONTROL)
        .controlResponseChannel(LOCAL_CONTROL);
    ClusteredMediaDriver.launch(
        new MediaDriver.Context()
            .aeronDirectoryName(driver)
            .threadingMode(ThreadingMode.SHARED)
            .sharedIdleStrategy(Commands.idleStrategy())
            .termBufferSparseFile(false)
            .ipcTermBufferLength(TERM_BYTES)
            .mtuLength(MTU)
            .ipcMtuLength(MTU)
            .socketSndbufLength(SOCKET_BYTES)
            .socketRcvbufLength(SOCKET_BYTES)
            .initialWindowLength(SOCKET_BYTES),
        new Archive.Context()
            .aeronDirectoryName(driver)
            .archiveDir(new File(data, "archive"))
            .threadingMode(ArchiveThreadingMode.SHARED)
            .idleStrategySupplier(Commands::idleStrategy)
            .fileSyncLevel(1)
            .catalogFileSyncLevel(1)
            .controlChannel(
                "aeron:udp?endpoint=" + ClusterMember.parse(members)[id].archiveEndpoint())
            .localControlChannel(LOCAL_CONTROL)
            .archiveClientContext(new AeronArchive.Context().controlResponseChannel(ANY_PORT))
            .replicationChannel(ANY_PORT)
            .recordingEventsEnabled(false),
        new ConsensusModule.Context()
            .clusterMemberId(id)
            .clusterMembers(members)
            .clusterDir(new File(data, "cluster"))
            .archiveContext(archiveClient.clone())
            .idleStrategySupplier(Commands::idleStrategy)
            .fileSyncLevel(1)
            .ingressChannel("aeron:udp?term-length=" + TERM_BYTES)
            .isIpcIngressAllowed(true)
            .logChannel("aeron:udp?term-length=" + TERM_BYTES)
            .replicationChannel(ANY_PORT));
    ClusteredServiceContainer.launch(new ClusteredServiceContainer.Context()
        .aeronDirectoryName(driver)
        .clusterDir(new File(data, "cluster"))
        .archiveContext(archiveClient.clone())
        .idleStrategySupplier(Commands::idleStrategy)
        .clusteredService(service));
    Thread.currentThread().join();
  }

  @Override
  public void onSessionMessage(ClientSession session, long timestamp, DirectBuffer buffer,
      int offset, int length, Header header) {
    if (length != size || !Commands.matches(buffer, offset, length, checked)) {
      Commands.die("a command was lost, reordered or damaged");
    }
    counters.putLongRelease(id * Commands.COUNTER_BYTES, ++checked);
    // On a follower, the offer succeeds without sending anything.
    cluster.idleStrategy().reset();
    while (session.offer(buffer, offset, length) < 0) {
      cluster.idleStrategy().idle();
    }
  }

  @Override
  public void onStart(Cluster cluster, Image snapshot) {
    this.cluster = cluster;
  }

  @Override
  public void onRoleChange(Cluster.Role role) {
    if (role == Cluster.Role.LEADER) {
      System.out.println("leader");
    }
  }

  @Override
  public void onSessionOpen(ClientSession session, long timestamp) {}

  @Override
  public void onSessionClose(ClientSession session, long timestamp, CloseReason reason) {}

  @Override
  public void onTimerEvent(long correlationId, long timestamp) {}

  @Override
  public void onTakeSnapshot(ExclusivePublication snapshot) {}

  @Override
  public void onTerminate(Cluster cluster) {}
}
