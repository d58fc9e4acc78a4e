"""A Cinder backend that stores no data. Volumes and snapshots exist only in Cinder's database."""
from cinder import interface
from cinder.volume import driver


@interface.volumedriver
class BedDriver(driver.VolumeDriver):
    VERSION = '1.0'

    def check_for_setup_error(self):
        pass

    def _update_volume_stats(self):
        self._stats = {'volume_backend_name': 'bed', 'vendor_name': 'belt', 'driver_version': self.VERSION, 'storage_protocol': 'none',
                       'total_capacity_gb': 'infinite', 'free_capacity_gb': 'infinite', 'reserved_percentage': 0, 'QoS_support': False}

    def clone_image(self, context, volume, image_location, image_meta, image_service):
        return {}, True

    def initialize_connection(self, volume, connector, **kwargs):
        return {'driver_volume_type': 'fake', 'data': {'volume_id': volume.id}}

    def _noop(self, *args, **kwargs):
        pass

    create_volume = delete_volume = create_snapshot = delete_snapshot = create_volume_from_snapshot = create_cloned_volume = extend_volume = _noop
    ensure_export = create_export = remove_export = terminate_connection = _noop
