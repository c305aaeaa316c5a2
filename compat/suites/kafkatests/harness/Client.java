package harness;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.message.UpdateFeaturesRequestData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.UpdateFeaturesResponse;

/**
 * Sends the harness's own requests to one broker, each on a new connection. Kafka's admin client would not do: it
 * chooses the broker, and tests ask what a particular one knows.
 *
 * @param user the name to log in with, or null
 */
record Client(int port, String user) {
    <T extends AbstractResponse> T send(ApiMessage request, int version, Class<T> responseType) {
        try (var connection = new Connection(port, user)) {
            return connection.send(request, version, responseType);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    List<Integer> liveBrokers() {
        return metadata(List.of()).brokers().stream().map(broker -> broker.nodeId()).toList();
    }

    Map<String, Uuid> topicIds() {
        return metadata(null).topics().stream().collect(Collectors.toMap(t -> t.name(), t -> t.topicId()));
    }

    int fewestReplicas() {
        return metadata(null).topics().stream()
            .flatMap(topic -> topic.partitions().stream())
            .mapToInt(partition -> partition.replicaNodes().size())
            .min()
            .orElse(Integer.MAX_VALUE);
    }

    Optional<MetadataResponseTopic> topic(String name) {
        return metadata(MetadataRequest.convertToMetadataRequestTopic(List.of(name))).topics().stream()
            .filter(topic -> !topic.partitions().isEmpty())
            .findFirst();
    }

    Optional<MetadataResponsePartition> partition(TopicPartition wanted) {
        return topic(wanted.topic()).stream()
            .flatMap(topic -> topic.partitions().stream())
            .filter(partition -> partition.partitionIndex() == wanted.partition())
            .findFirst();
    }

    int activeController() {
        var request = DescribeQuorumRequest.singletonRequest(Topic.CLUSTER_METADATA_TOPIC_PARTITION);
        return send(request, 0, DescribeQuorumResponse.class).data().topics().get(0).partitions().get(0).leaderId();
    }

    /** Returns a negative offset unless the broker leads the partition. */
    long listOffset(TopicPartition partition, long timestamp) {
        var wanted = new ListOffsetsRequestData.ListOffsetsPartition()
            .setPartitionIndex(partition.partition())
            .setTimestamp(timestamp);
        var topic = new ListOffsetsRequestData.ListOffsetsTopic()
            .setName(partition.topic())
            .setPartitions(List.of(wanted));
        var request = new ListOffsetsRequestData().setReplicaId(-1).setTopics(List.of(topic));
        return send(request, 5, ListOffsetsResponse.class).topics().get(0).partitions().get(0).offset();
    }

    FetchResponseData.PartitionData fetch(TopicPartition partition, long offset) {
        var wanted = new FetchRequestData.FetchPartition()
            .setPartition(partition.partition())
            .setFetchOffset(offset)
            .setPartitionMaxBytes(1);
        var topic = new FetchRequestData.FetchTopic().setTopic(partition.topic()).setPartitions(List.of(wanted));
        var request = new FetchRequestData().setTopics(List.of(topic));
        return send(request, 12, FetchResponse.class).data().responses().get(0).partitions().get(0);
    }

    /** Returns the settings whose source matches. */
    Properties settings(ConfigResource.Type type, String name, Predicate<ConfigSource> source) {
        var resource = new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(type.id())
            .setResourceName(name)
            .setConfigurationKeys(null);
        var request = new DescribeConfigsRequestData().setResources(List.of(resource));

        var settings = new Properties();
        for (var entry : send(request, 4, DescribeConfigsResponse.class).data().results().get(0).configs()) {
            if (entry.value() != null && source.test(ConfigSource.forId(entry.configSource()))) {
                settings.put(entry.name(), entry.value());
            }
        }
        return settings;
    }

    Map<String, Short> featureLevels() {
        var request = new ApiVersionsRequestData().setClientSoftwareName("harness").setClientSoftwareVersion("1");
        return send(request, 3, ApiVersionsResponse.class).data().finalizedFeatures().stream()
            .collect(Collectors.toMap(feature -> feature.name(), feature -> feature.maxVersionLevel()));
    }

    /** Reports whether the broker accepted the level. */
    boolean lowerFeature(String feature, short level) {
        var request = new UpdateFeaturesRequestData();
        request.featureUpdates().add(new UpdateFeaturesRequestData.FeatureUpdateKey()
            .setFeature(feature)
            .setMaxVersionLevel(level)
            .setUpgradeType(FeatureUpdate.UpgradeType.SAFE_DOWNGRADE.code()));
        return send(request, 2, UpdateFeaturesResponse.class).data().errorCode() == Errors.NONE.code();
    }

    /** Null requests all topics. */
    private MetadataResponseData metadata(List<MetadataRequestData.MetadataRequestTopic> topics) {
        var request = new MetadataRequestData().setAllowAutoTopicCreation(false).setTopics(topics);
        return send(request, 12, MetadataResponse.class).data();
    }
}
